#include "server/admission/rooms/scan_scheduler.h"

#include <algorithm>
#include <string>
#include <utility>

namespace raftkv::server {
namespace {

// etcd's Go client repeats a Range only after UNAVAILABLE.
Status RefuseScan(const std::string& reason) {
  return {Code::kUnavailable, "raftkv: too many large reads: " + reason +
                                  "; try again later or at another member, and read in pages"};
}

}  // namespace

StatusOr<ScanScheduler::ScanId> ScanScheduler::Add(Holder holder, bool may_refuse) {
  if (Status room = may_refuse ? CheckRoom(holder) : Status::Ok(); !room.ok()) {
    ++stats_.refused;
    return room;
  }
  const ScanId id = ++last_scan_;
  scans_[id].holder = holder;
  Wait(id, kShort);
  return id;
}

Status ScanScheduler::CheckRoom(Holder holder) const {
  if (memory() >= limits_.bytes_max && !MayBorrowSlice(holder))
    return RefuseScan("their answers take too much memory");
  if (!waiting_.Admits(holder, 1, limits_.waiting_max, stats_.waiting)) {
    return RefuseScan(std::to_string(stats_.waiting) + " wait on this member");
  }
  if (const size_t own = waiting_.OfConnection(holder); own >= limits_.connection_waiting_max) {
    return RefuseScan(std::to_string(own) + " wait on this connection");
  }
  return Status::Ok();
}

// --- Turns ------------------------------------------------------------------------------------

std::optional<ScanScheduler::ScanId> ScanScheduler::NextTurn() {
  FillPlaces(kShort);
  FillPlaces(kLong);
  if (stats_.running >= limits_.turns) return std::nullopt;
  for (auto candidate = rotation_.begin(); candidate != rotation_.end(); ++candidate) {
    const Holder holder = *candidate;
    std::deque<ScanId>& paused = connections_.at(holder).paused;
    auto next = std::ranges::find_if(paused, [this](ScanId id) { return MayRun(id); });
    if (next == paused.end() && !paused.empty() && MayBorrowSlice(holder)) {
      BorrowSlice(holder);
      next = paused.begin();
    }
    if (next == paused.end()) continue;
    const ScanId id = *next;
    paused.erase(next);
    rotation_.splice(rotation_.end(), rotation_, candidate);
    // The client's other connections go behind all other clients too.
    std::stable_partition(rotation_.begin(), rotation_.end(),
                          [&](Holder other) { return other.client != holder.client; });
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
  Connection& connection = connections_.at(scan.holder);
  SetGathered(&scan, gathered_bytes);
  RepayReserve(scan.holder);
  if (scan.kind == kShort &&
      (++scan.slices >= limits_.short_slices || gathered_bytes >= limits_.short_bytes)) {
    if (!MayTakePlace(scan.holder, connection, kLong)) return false;
    places_[kShort].Remove(scan.holder, 1);
    --connection.queues[kShort].places;
    TakePlace(&scan, kLong);
  }
  if (scan.kind == kLong && !scan.is_large && gathered_bytes >= large_bytes()) {
    scan.is_large = true;
    large_.push_back(id);
  }
  --stats_.running;
  ++stats_.paused;
  connection.paused.push_back(id);
  return true;
}

void ScanScheduler::Requeue(ScanId id) {
  ++stats_.begun_again;
  LeavePlace(&scans_.at(id));
  Wait(id, kLong);
}

void ScanScheduler::End(ScanId id) {
  const Holder holder = scans_.at(id).holder;
  LeavePlace(&scans_.at(id));
  std::erase(large_, id);
  scans_.erase(id);
  ForgetIfIdle(holder);
}

bool ScanScheduler::Cancel(ScanId id) {
  Scan& scan = scans_.at(id);
  if (scan.has_place) {
    scan.is_cancelled = true;
    return false;
  }
  const Holder holder = scan.holder;
  std::deque<ScanId>& waiting = connections_.at(holder).queues[scan.kind].waiting;
  waiting.erase(std::ranges::find(waiting, id));
  EndWait(scan);
  scans_.erase(id);
  ForgetIfIdle(holder);
  return true;
}

// --- Places -----------------------------------------------------------------------------------

void ScanScheduler::Wait(ScanId id, Kind kind) {
  Scan& scan = scans_.at(id);
  scan.kind = kind;
  Queue& queue = connections_[scan.holder].queues[kind];
  if (queue.waiting.empty()) queue.ticket = ++last_ticket_;
  queue.waiting.push_back(id);
  waiting_.Add(scan.holder, 1);
  ++stats_.waiting;
  if (kind == kLong) ++waiting_long_;
}

void ScanScheduler::EndWait(const Scan& scan) {
  waiting_.Remove(scan.holder, 1);
  --stats_.waiting;
  if (scan.kind == kLong) --waiting_long_;
}

bool ScanScheduler::HasMemoryForPlace() const {
  return memory() < std::min(limits_.bytes_max, limits_.place_bytes_max);
}

// A connection that does not read is held back here, and not in MayRun. Otherwise its paused scans
// would keep places and memory from the others.
bool ScanScheduler::MayTakePlace(Holder holder, const Connection& connection, Kind kind) const {
  if (connection.queues[kind].places >= limits_.connection_places ||
      connection.unsent_bytes >= limits_.connection_unsent_bytes_max) {
    return false;
  }
  const ShareLedger& taken = places_[kind];
  const size_t places =
      PlacesOf(kind) + (taken.OfClient(holder.client) == 0 ? limits_.reserve_places : 0);
  return taken.total() < places && (HasMemoryForPlace() || MayBorrowSlice(holder));
}

// The client with the fewest places is first, and then the connection that has waited longest.
void ScanScheduler::FillPlaces(Kind kind) {
  while (stats_.waiting > 0 && places_[kind].total() < PlacesOf(kind) + limits_.reserve_places) {
    // A client that is alone can't have the places of the reserve, so this saves the search.
    if (places_[kind].total() >= PlacesOf(kind) &&
        connections_.begin()->first.client == connections_.rbegin()->first.client)
      return;
    Connection* first = nullptr;
    std::pair<uint64_t, uint64_t> first_rank;
    for (auto& [holder, connection] : connections_) {
      const Queue& queue = connection.queues[kind];
      if (queue.waiting.empty() || !MayTakePlace(holder, connection, kind)) continue;
      const std::pair rank(places_[kind].OfClient(holder.client), queue.ticket);
      if (first != nullptr && rank >= first_rank) continue;
      first = &connection;
      first_rank = rank;
    }
    if (first == nullptr) return;
    Queue& queue = first->queues[kind];
    const ScanId id = queue.waiting.front();
    queue.waiting.pop_front();
    queue.ticket = ++last_ticket_;
    Scan& scan = scans_.at(id);
    EndWait(scan);
    if (!HasMemoryForPlace()) BorrowSlice(scan.holder);
    if (first->places() == 0) rotation_.push_back(scan.holder);
    TakePlace(&scan, kind);
    first->paused.push_back(id);
    ++stats_.paused;
  }
}

void ScanScheduler::TakePlace(Scan* scan, Kind kind) {
  scan->kind = kind;
  scan->has_place = true;
  places_[kind].Add(scan->holder, 1);
  ++connections_.at(scan->holder).queues[kind].places;
}

// Also ends the scan's turn, and forgets what it has gathered.
void ScanScheduler::LeavePlace(Scan* scan) {
  Connection& connection = connections_.at(scan->holder);
  SetGathered(scan, 0);
  RepayReserve(scan->holder);
  scan->has_place = false;
  --stats_.running;
  places_[scan->kind].Remove(scan->holder, 1);
  --connection.queues[scan->kind].places;
  if (connection.places() == 0) rotation_.remove(scan->holder);
}

// --- Memory -----------------------------------------------------------------------------------

bool ScanScheduler::MayBorrowSlice(Holder holder) const {
  return memory_.MayUseReserve(holder, limits_.slice_bytes, limits_.reserve_bytes, borrowed_bytes_);
}

void ScanScheduler::BorrowSlice(Holder holder) {
  connections_.at(holder).borrowed_bytes += limits_.slice_bytes;
  borrowed_bytes_ += limits_.slice_bytes;
}

// A connection owes the reserve no more than it holds.
void ScanScheduler::RepayReserve(Holder holder) {
  size_t& owed = connections_.at(holder).borrowed_bytes;
  const size_t repaid = owed - std::min<size_t>(owed, memory_.OfConnection(holder));
  owed -= repaid;
  borrowed_bytes_ -= repaid;
}

void ScanScheduler::SetGathered(Scan* scan, size_t bytes) {
  memory_.Add(scan->holder, bytes);
  memory_.Remove(scan->holder, scan->gathered_bytes);
  stats_.gathered_bytes = stats_.gathered_bytes - scan->gathered_bytes + bytes;
  scan->gathered_bytes = bytes;
}

void ScanScheduler::OnAnswer(ScanId id, size_t bytes) {
  Scan& scan = scans_.at(id);
  SetGathered(&scan, 0);
  connections_.at(scan.holder).unsent_bytes += bytes;
  memory_.Add(scan.holder, bytes);
  stats_.unsent_bytes += bytes;
}

void ScanScheduler::OnSent(Holder holder, size_t bytes) {
  if (bytes == 0) return;  // the connection may be forgotten already
  connections_.at(holder).unsent_bytes -= bytes;
  memory_.Remove(holder, bytes);
  stats_.unsent_bytes -= bytes;
  RepayReserve(holder);
  ForgetIfIdle(holder);
}

void ScanScheduler::ForgetIfIdle(Holder holder) {
  const Connection& connection = connections_.at(holder);
  if (connection.places() == 0 && connection.waiting() == 0 && connection.unsent_bytes == 0)
    connections_.erase(holder);
}

}  // namespace raftkv::server
