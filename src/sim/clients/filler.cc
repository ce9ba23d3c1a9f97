#include "sim/clients/filler.h"

#include <fmt/core.h>

#include <algorithm>

namespace raftkv::sim {
namespace {

// Returns the size of all files but those of the log, which has limits of its own.
uint64_t BytesBesideLog(const SimNode& node) {
  store::Engine* const engine = node.engine();
  uint64_t bytes =
      node.disk().bytes() - engine->IntProperty(engine->raft_log(), "rocksdb.live-sst-files-size");
  for (const std::string& path : node.disk().Files()) {
    if (path.ends_with(".log"))
      bytes -= std::min<uint64_t>(bytes, node.disk().Find(path)->data.size());
  }
  return bytes;
}

}  // namespace

void Filler::Start() {
  if (!is_done()) world_->At(100 * kMillisecond, [this] { Tick(); });
}

void Filler::Tick() {
  Start();
  if (world_->is_calm || is_done()) return;
  if (world_->now() - phase_began_ > (is_judged_ ? 1800 : 30) * kSecond) {
    if (is_judged_) throw Stuck("the alarm does not end, or the space does not come back");
    ++rounds_;
    return Enter(Phase::kFill);
  }
  ShrinkDisks();
  for (Host* host : hosts_) {
    // Crashes end early, so that no restart helps a planner that is stuck.
    if (is_judged_ && host->runs() && world_->now() < 30 * kSecond && rng_.Below(300) == 0)
      host->Crash(CrashKind::kPower, 0);
  }
  Host* const leader = hosts_.RunningLeader();
  if (leader == nullptr || (unconfirmed_ > 0 && world_->now() < sent_at_ + 2 * kSecond)) return;
  const bool has_succeeded = std::exchange(unconfirmed_, 0) == 0;
  sent_at_ = world_->now();
  if (phase_ == Phase::kFill) return Fill(leader);
  if (phase_ == Phase::kAwaitSpace) return AwaitSpace(*leader);
  if (has_succeeded) Enter(phase_ == Phase::kDelete ? Phase::kCompact : Phase::kAwaitSpace);
  if (phase_ == Phase::kDelete) DeleteMost(leader);
  if (phase_ != Phase::kCompact) return;
  etcdserverpb::CompactionRequest compaction;
  compaction.set_revision(leader->cluster()->checker.history().revision());
  Write(leader, kCompactCall, compaction);
  if (rng_.Percent(30)) hosts_[0]->Defragment();
}

void Filler::Enter(Phase phase) {
  phase_ = phase;
  phase_began_ = world_->now();
  constexpr std::array kNames{"fills", "deletes", "compacts", "waits"};
  world_->Trace(fmt::format("the filler {}; n1 uses {} bytes",
                            kNames.at(static_cast<size_t>(phase)), hosts_[0]->node.disk().bytes()));
}

// Often the first disk is smaller than the others.
void Filler::ShrinkDisks() {
  SimDisk& first = hosts_[0]->node.disk();
  if (first.free_bytes() == SimDisk::kUsualSize) {
    const uint64_t large = 100 * reserve_bytes_;
    const uint64_t usual =
        rng_.Percent(30) ? small_disk_bytes_ : rng_.Between(small_disk_bytes_, large);
    for (Host* host : hosts_) host->node.disk().SetSize(host->node.disk().bytes() + usual);
    first.SetSize(first.bytes() + (shrinks_ ? large : small_disk_bytes_));
  }
  if (shrinks_ && first.bytes() > small_disk_bytes_ - reserve_bytes_) {
    // A file system gives away the space of a deleted file only once a crash can't bring it back.
    first.SyncEverything();
    // The node must still flush the writes that it has accepted, so leave room for them.
    const uint64_t unflushed = hosts_[0]->runs() ? hosts_[0]->node.engine()->MemtableBytes() : 0;
    first.SetSize(first.bytes() + std::max(reserve_bytes_, unflushed) + reserve_bytes_ / 2);
    shrinks_ = false;
  }
}

void Filler::Write(Host* leader, std::string_view path, const google::protobuf::MessageLite& body) {
  ++unconfirmed_;
  leader->cluster()->requests.Call(
      leader, path, body, [this, sent_at = sent_at_](const Answer& answer) {
        if (sent_at == sent_at_ &&
            (answer.status.ok() || answer.status.code() == Code::kOutOfRange))
          --unconfirmed_;
      });
}

void Filler::Delete(Host* leader, const std::string& folder) {
  etcdserverpb::DeleteRangeRequest request;
  request.set_key(folder + "/");
  request.set_range_end(folder + "0");
  Write(leader, kDeleteCall, request);
}

void Filler::Fill(Host* leader) {
  if (leader->node.store().raised_alarms().no_space) {
    if (!rng_.Percent(7)) return;
    world_->Count(Fault::kFilling);
    Enter(Phase::kDelete);
    return DeleteMost(leader);
  }
  const uint64_t seed = world_->plan().seed;
  const bool has_long_history = seed % 4 == 0;
  Requests& requests = leader->cluster()->requests;
  etcdserverpb::TxnRequest txn;
  for (uint64_t bytes = 0; bytes < reserve_bytes_ / 16;) {
    etcdserverpb::PutRequest* const put = txn.add_success()->mutable_request_put();
    if (has_long_history && rng_.Percent(98)) {
      put->set_key("brief/" + std::to_string(rng_.Next()) +
                   requests.NewNoise(std::array<size_t, 3>{580, 80, 280}[seed % 3]));
      put->set_value(requests.NewNoise(100));
    } else {
      const uint64_t group = rng_.Below(groups_);
      put->set_key(fmt::format("{:03}/{}", group, world_->NewId()));
      put->set_value(requests.NewNoise(rng_.Percent(large_percent_) ? 8000 : 1500));
    }
    bytes += 4 * put->key().size() + put->value().size();
  }
  Write(leader, kTxnCall, txn);
  if (has_long_history) Delete(leader, "brief");
  if (rng_.Below(60) == 0) hosts_.Any(&rng_)->Defragment();
}

void Filler::DeleteMost(Host* leader) {
  for (uint64_t group = 0; group < groups_; ++group) {
    if (group % 3 != rounds_) Delete(leader, fmt::format("{:03}", group));
  }
  Delete(leader, "brief");
}

void Filler::AwaitSpace(const Host& leader) {
  if (leader.node.store().raised_alarms().no_space || !rng_.Percent(10)) return;
  const KeyHistory& history = leader.cluster()->checker.history();
  uint64_t live = 0;
  for (const std::string& key : history.Keys())
    live += history.ValueAt(key, history.revision()).value_or("").size();
  const auto has_space_back = [&](const Host* host) {
    return host->runs() && !host->is_defragmenting() &&
           BytesBesideLog(host->node) < live * 3 / 2 + reserve_bytes_ / 2;
  };
  if (is_judged_ && !std::ranges::all_of(hosts_, has_space_back)) return;
  ++rounds_;
  Enter(Phase::kFill);
}

}  // namespace raftkv::sim
