#include "server/activity/activity_recorder.h"

#include <algorithm>
#include <utility>

#include "common/formats/moment.h"
#include "common/formats/terminal.h"
#include "common/log.h"
#include "common/utf8.h"

namespace raftkv::server {

void ActivityRecorder::Record(CallTrace* trace, const Sender& sender, const Status& status,
                              const google::protobuf::Message* response, size_t answer_bytes,
                              Clock::time_point now) {
  using Kind = CallTrace::Kind;
  if (sender.connection == nullptr) return;
  // Refused calls count for no prefix, or a client without rights could fill the table.
  const Kind kind = response != nullptr ? trace->kind_ : Kind::kOther;
  {
    Shard& shard = ShardOf(sender);
    const std::lock_guard lock(shard.mutex);
    ClientCounts& counts = *CurrentCounts(sender);
    ++counts.calls;
    if (response == nullptr || sender.has_left) ++counts.failed_calls;
    counts.request_bytes += trace->request_bytes_;
    counts.answer_bytes += answer_bytes;
    if (kind == Kind::kRead || kind == Kind::kWrite) {
      shard.traffic.Add(TrafficPrefix(trace->kept_key(), trace->kept_end()),
                        kind == Kind::kRead
                            ? Traffic{.reads = 1, .read_bytes = answer_bytes}
                            : Traffic{.writes = 1, .written_bytes = trace->request_bytes_});
    } else if (kind == Kind::kTxn) {
      CountTxn(*trace, static_cast<const etcdserverpb::TxnResponse*>(response)->succeeded(),
               answer_bytes, &shard.traffic);
    }
  }
  if (kind == Kind::kGrant)
    NoteLeaseUser(static_cast<const etcdserverpb::LeaseGrantResponse*>(response)->id(), sender);
  if (now - trace->start_ >= std::min(limits_.request, limits_.apply))
    RecordSlow(trace, sender, status, answer_bytes, now);
}

// The reads of a transaction share its answer's bytes equally.
void ActivityRecorder::CountTxn(const CallTrace& trace, bool succeeded, size_t answer_bytes,
                                TrafficTable* table) {
  const size_t branch = succeeded ? 1 : 0;
  uint64_t reads = 0;
  for (const CallTrace::TxnPart& part : trace.txn_parts_) reads += part.branches[branch].reads;
  for (const CallTrace::TxnPart& part : trace.txn_parts_) {
    Traffic traffic = part.branches[branch];
    if (traffic.reads > 0) traffic.read_bytes = answer_bytes * traffic.reads / reads;
    if (traffic.reads + traffic.writes > 0) table->Add(part.prefix, traffic);
  }
}

void ActivityRecorder::RecordSlow(CallTrace* trace, const Sender& sender, const Status& status,
                                  size_t answer_bytes, Clock::time_point now) {
  using Ms = std::chrono::duration<double, std::milli>;
  trace->Enter(Phase::kOther, now);
  if (now - trace->start_ < limits_.request &&
      trace->spent(Phase::kApply) + trace->spent(Phase::kRead) < limits_.apply) {
    return;
  }
  // These wait for each dead member, and an open web page would push out what it is to show.
  if (trace->path_.starts_with("/raftkvpb.Monitor/") || trace->path_ == "/raftkvpb.Activity/Recent")
    return;
  raftkvpb::SlowRequest slow;
  slow.set_time_ms(NowMs());
  *slow.mutable_client() = NameOfSender(sender);
  slow.set_method(std::string(trace->path_.substr(trace->path_.rfind('/') + 1)));
  slow.set_key(std::string(trace->kept_key()));
  slow.set_range_end(std::string(trace->kept_end()));
  slow.set_is_key_cut(trace->may_be_cut());
  slow.set_request_bytes(trace->request_bytes_);
  slow.set_answer_bytes(answer_bytes);
  // Not the message, which may quote the request.
  slow.set_result(status.ok() ? "ok" : std::string(CodeName(status.code())));
  if (sender.has_left) slow.mutable_result()->append(", but the client had stopped waiting");
  slow.set_took_ms(Ms(now - trace->start_).count());
  for (size_t phase = 0; phase < kPhaseNames.size(); ++phase) {
    const double ms = Ms(trace->spent_[phase]).count();
    if (ms > 0) (*slow.mutable_phases_ms())[kPhaseNames[phase]] = ms;
  }
  std::unique_lock lock(slow_mutex_);
  const std::string line = slow_.Add(std::move(slow), trace->start_, now);
  lock.unlock();
  if (!line.empty()) LogWarning("{}", line);
}

raftkvpb::ClientName ActivityRecorder::NameOfSender(const Sender& sender) {
  raftkvpb::ClientName name;
  name.set_address(EscapeControls(sender.connection->address_));
  name.set_user(AsProtoText(std::string(sender.user)));  // not escaped: rights are checked by it
  name.set_certificate(EscapeControls(sender.connection->certificate_));
  name.set_program(EscapeControls(sender.connection->program_));
  return name;
}

inline const std::shared_ptr<ClientCounts>& ActivityRecorder::CurrentCounts(const Sender& sender) {
  const ClientConnection& connection = *sender.connection;
  if (connection.counts_ == nullptr || connection.user_ != sender.user) ChangeCounts(sender);
  return connection.counts_;
}

void ActivityRecorder::ChangeCounts(const Sender& sender) {
  ClientConnection& connection = *sender.connection;
  if (connection.slot_ != nullptr) connection.slot_->NameCaller(sender.user);
  const raftkvpb::ClientName name = NameOfSender(sender);
  const std::lock_guard lock(clients_mutex_);
  if (connection.counts_ != nullptr) --connection.counts_->connections;
  connection.user_ = sender.user;
  connection.last_key_ = connection.HolderFor(sender.user).client;
  connection.counts_ = clients_.Find(name);
  ++connection.counts_->connections;
}

std::shared_ptr<ClientCounts> ActivityRecorder::CountsOf(const Sender& sender) {
  if (sender.connection == nullptr) return std::make_shared<ClientCounts>();
  const std::lock_guard lock(ShardOf(sender).mutex);
  return CurrentCounts(sender);
}

void ActivityRecorder::NoteLeaseUser(int64_t lease, const Sender& sender) {
  constexpr size_t kLeasesMax = 2048;
  if (sender.connection == nullptr) return;
  const std::lock_guard lock(leases_mutex_);
  if (lease_uses_[0].size() >= kLeasesMax) lease_uses_[1] = std::exchange(lease_uses_[0], {});
  LeaseUse& use = lease_uses_[0][lease];
  if (use.connection != sender.connection->number_ || use.user.client().user() != sender.user) {
    use.connection = sender.connection->number_;
    use.user.set_lease(lease);
    *use.user.mutable_client() = NameOfSender(sender);
  }
  use.user.set_time_ms(NowMs());
}

void ActivityRecorder::OnLogSynced(std::chrono::microseconds took) {
  if (took < std::chrono::milliseconds(10)) return;
  const Clock::time_point now = Clock::now();
  const std::lock_guard lock(slow_mutex_);
  slow_.OnSlowSync(now - took, now);
}

void ActivityRecorder::OnLeaderChange(bool has_leader) {
  const std::lock_guard lock(slow_mutex_);
  slow_.OnLeaderChange(has_leader, Clock::now());
}

void ActivityRecorder::RestoreSlow(const std::vector<raftkvpb::SlowRequest>& earlier) {
  const std::lock_guard lock(slow_mutex_);
  slow_.Restore(earlier);
}

std::vector<raftkvpb::SlowRequest> ActivityRecorder::TakeUnsavedSlow() {
  const std::lock_guard lock(slow_mutex_);
  return slow_.TakeUnsaved();
}

void ActivityRecorder::Step() {
  GatherTraffic();
  const std::lock_guard lock(clients_mutex_);
  clients_.Step(Clock::now());
}

void ActivityRecorder::GatherTraffic() {
  const std::lock_guard history_lock(history_mutex_);
  const int64_t now_ms = NowMs();
  for (Shard& shard : shards_) {
    std::unique_lock lock(shard.mutex);
    const TrafficTable taken = std::exchange(shard.traffic, {});
    lock.unlock();
    history_.Add(now_ms, taken);
  }
}

void ActivityRecorder::ReportTraffic(int64_t since_ms, raftkvpb::RecentResponse* response) {
  GatherTraffic();
  const std::lock_guard lock(history_mutex_);
  for (const auto& [minute, table] : history_.minutes()) {
    if (minute + TrafficHistory::kMinuteMs <= since_ms) continue;
    for (const auto& [prefix, traffic] : table.rows()) {
      raftkvpb::PrefixTraffic* const row = response->add_traffic();
      row->set_time_ms(minute);
      row->set_prefix(prefix);
      row->set_reads(traffic.reads);
      row->set_read_bytes(traffic.read_bytes);
      row->set_writes(traffic.writes);
      row->set_written_bytes(traffic.written_bytes);
    }
  }
}

void ActivityRecorder::ReportClients(raftkvpb::RecentResponse* response) {
  ClientTable::Unused unused;
  for (const auto& [client, connections] : room_->CountUnused())
    unused[{client.first, EscapeControls(client.second)}] += connections;
  const std::lock_guard lock(clients_mutex_);
  for (auto& load : clients_.List(Clock::now(), unused)) *response->add_clients() = std::move(load);
}

void ActivityRecorder::Report(const raftkvpb::RecentRequest& request,
                              raftkvpb::RecentResponse* response) {
  using Request = raftkvpb::RecentRequest;
  if (request.subject() == Request::TRAFFIC) {
    ReportTraffic(request.since_ms(), response);
  } else if (request.subject() == Request::SLOW) {
    const std::lock_guard lock(slow_mutex_);
    for (const raftkvpb::SlowRequest& slow : slow_.requests()) {
      if (slow.time_ms() >= request.since_ms()) *response->add_slow() = slow;
    }
  } else if (request.subject() == Request::CLIENTS) {
    ReportClients(response);
  } else if (request.subject() == Request::LEASE_USERS) {
    const std::lock_guard lock(leases_mutex_);
    for (const int64_t lease : request.leases()) {
      const auto& uses = lease_uses_[lease_uses_[0].contains(lease) ? 0 : 1];
      if (uses.contains(lease)) *response->add_lease_users() = uses.at(lease).user;
    }
  }
}

}  // namespace raftkv::server
