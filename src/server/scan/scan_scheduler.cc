#include "server/scan/scan_scheduler.h"

#include <algorithm>
#include <string>

namespace raftkv::server {
namespace {

// etcd's Go client repeats a Range only after UNAVAILABLE.
Status RefuseScan(const std::string& reason) {
  return {Code::kUnavailable, "raftkv: too many large reads: " + reason +
                                  "; try again later or at another member, and read in pages"};
}

}  // namespace

StatusOr<ScanScheduler::ScanId> ScanScheduler::Add(ClientId client, bool may_refuse) {
  if (Status room = may_refuse ? CheckRoom(client) : Status::Ok(); !room.ok()) {
    ++stats_.refused;
    return room;
  }
  const ScanId id = ++last_scan_;
  scans_[id].client = client;
  Wait(id, kShort);
  return id;
}

Status ScanScheduler::CheckRoom(ClientId client) const {
  if (memory() >= limits_.bytes_max) return RefuseScan("their answers take too much memory");
  if (stats_.waiting >= limits_.waiting_max) {
    return RefuseScan(std::to_string(stats_.waiting) + " wait on this member");
  }
  const auto known = clients_.find(client);
  if (known != clients_.end() && known->second.waiting() >= limits_.client_waiting_max) {
    return RefuseScan(std::to_string(known->second.waiting()) + " wait on this connection");
  }
  return Status::Ok();
}

// --- Turns ------------------------------------------------------------------------------------

std::optional<ScanScheduler::ScanId> ScanScheduler::NextTurn() {
  FillPlaces(kShort);
  FillPlaces(kLong);
  if (stats_.running >= limits_.turns) return std::nullopt;
  for (auto client = rotation_.begin(); client != rotation_.end(); ++client) {
    std::deque<ScanId>& paused = clients_.at(*client).paused;
    const auto next = std::ranges::find_if(paused, [this](ScanId id) { return MayRun(id); });
    if (next == paused.end()) continue;
    const ScanId id = *next;
    paused.erase(next);
    rotation_.splice(rotation_.end(), rotation_, client);
    --stats_.paused;
    ++stats_.running;
    ++stats_.slices;
    return id;
  }
  return std::nullopt;
}

// The oldest large scan waits only for clients to read, never for another scan. So scans can't
// deadlock, and an answer may be larger than all limits.
bool ScanScheduler::MayRun(ScanId id) const {
  const Scan& scan = scans_.at(id);
  if (!scan.is_large || scan.is_cancelled || memory() < limits_.shared_bytes) return true;
  // It holds borrowed memory, so it must end soon, one way or the other.
  if (scan.gathered_bytes > limits_.answer_bytes_max) return true;
  const size_t passing = stats_.unsent_bytes + lent_bytes_;
  if (passing > 0 && passing + scan.gathered_bytes > limits_.answer_bytes_max) return false;
  return id == large_.front() && stats_.unsent_bytes < limits_.unsent_bytes_max;
}

bool ScanScheduler::EndSlice(ScanId id, size_t gathered_bytes) {
  Scan& scan = scans_.at(id);
  Client& client = clients_.at(scan.client);
  SetGathered(&scan, gathered_bytes);
  if (scan.kind == kShort && ++scan.slices >= limits_.short_slices) {
    if (!IsPlaceFree(kLong) || !MayTakePlace(client, kLong)) return false;
    --places_[kShort];
    --client.queues[kShort].places;
    TakePlace(&scan, kLong);
  }
  if (scan.kind == kLong && !scan.is_large &&
      gathered_bytes >= limits_.short_slices * limits_.slice_bytes) {
    scan.is_large = true;
    large_.push_back(id);
  }
  --stats_.running;
  ++stats_.paused;
  client.paused.push_back(id);
  return true;
}

void ScanScheduler::Requeue(ScanId id) {
  LeavePlace(&scans_.at(id));
  Wait(id, kLong);
}

void ScanScheduler::End(ScanId id) {
  const ClientId client = scans_.at(id).client;
  LeavePlace(&scans_.at(id));
  std::erase(large_, id);
  scans_.erase(id);
  ForgetIfIdle(client);
}

bool ScanScheduler::Cancel(ScanId id) {
  Scan& scan = scans_.at(id);
  if (scan.has_place) {
    scan.is_cancelled = true;
    return false;
  }
  const ClientId client = scan.client;
  std::deque<ScanId>& waiting = clients_.at(client).queues[scan.kind].waiting;
  waiting.erase(std::ranges::find(waiting, id));
  --stats_.waiting;
  scans_.erase(id);
  ForgetIfIdle(client);
  return true;
}

// --- Places -----------------------------------------------------------------------------------

void ScanScheduler::Wait(ScanId id, Kind kind) {
  Scan& scan = scans_.at(id);
  scan.kind = kind;
  Queue& queue = clients_[scan.client].queues[kind];
  if (queue.waiting.empty()) queue.ticket = ++last_ticket_;
  queue.waiting.push_back(id);
  ++stats_.waiting;
}

bool ScanScheduler::IsPlaceFree(Kind kind) const {
  return places_[kind] < (kind == kShort ? limits_.short_places : limits_.long_places) &&
         memory() < std::min(limits_.bytes_max, limits_.place_bytes_max);
}

// A client that does not read is held back here, and not in MayRun. Otherwise its paused scans would
// keep places and memory from the others.
bool ScanScheduler::MayTakePlace(const Client& client, Kind kind) const {
  return client.queues[kind].places < limits_.client_places &&
         client.unsent_bytes < limits_.client_unsent_bytes_max;
}

void ScanScheduler::FillPlaces(Kind kind) {
  while (stats_.waiting > 0 && IsPlaceFree(kind)) {
    Client* first = nullptr;
    for (auto& [id, client] : clients_) {
      const Queue& queue = client.queues[kind];
      if (queue.waiting.empty() || !MayTakePlace(client, kind)) continue;
      if (first == nullptr || queue.ticket < first->queues[kind].ticket) first = &client;
    }
    if (first == nullptr) return;
    Queue& queue = first->queues[kind];
    const ScanId id = queue.waiting.front();
    queue.waiting.pop_front();
    queue.ticket = ++last_ticket_;
    Scan& scan = scans_.at(id);
    if (first->places() == 0) rotation_.push_back(scan.client);
    TakePlace(&scan, kind);
    first->paused.push_back(id);
    --stats_.waiting;
    ++stats_.paused;
  }
}

void ScanScheduler::TakePlace(Scan* scan, Kind kind) {
  scan->kind = kind;
  scan->has_place = true;
  ++places_[kind];
  ++clients_.at(scan->client).queues[kind].places;
}

// Also ends the scan's turn, and forgets what it has gathered.
void ScanScheduler::LeavePlace(Scan* scan) {
  Client& client = clients_.at(scan->client);
  SetGathered(scan, 0);
  scan->has_place = false;
  --stats_.running;
  --places_[scan->kind];
  --client.queues[scan->kind].places;
  if (client.places() == 0) rotation_.remove(scan->client);
}

// --- Memory -----------------------------------------------------------------------------------

void ScanScheduler::SetGathered(Scan* scan, size_t bytes) {
  stats_.gathered_bytes = stats_.gathered_bytes - scan->gathered_bytes + bytes;
  scan->gathered_bytes = bytes;
}

void ScanScheduler::OnAnswer(ScanId id, size_t bytes) {
  Scan& scan = scans_.at(id);
  SetGathered(&scan, 0);
  clients_.at(scan.client).unsent_bytes += bytes;
  stats_.unsent_bytes += bytes;
}

void ScanScheduler::OnSent(ClientId client, size_t bytes) {
  if (bytes == 0) return;  // the client may be forgotten already
  clients_.at(client).unsent_bytes -= bytes;
  stats_.unsent_bytes -= bytes;
  ForgetIfIdle(client);
}

void ScanScheduler::ForgetIfIdle(ClientId id) {
  const Client& client = clients_.at(id);
  if (client.places() == 0 && client.waiting() == 0 && client.unsent_bytes == 0) clients_.erase(id);
}

}  // namespace raftkv::server
