// The faults of a run, each from a generator of its own.
#include "sim/faults.h"

#include <algorithm>
#include <array>
#include <utility>

#include "sim/units.h"
#include "store/records/command.h"
#include "store/records/session_limits.h"

namespace raftkv::sim {
void Faults::Repeat(Fault fault, const std::function<void(Rng*)>& run) {
  const uint64_t every = plan_.of(fault);
  if (every == 0) return;
  world_->At(every / 2 + dice_->RngOf(fault).Below(every), [this, fault, run] {
    if (world_->is_calm()) return;
    run(&dice_->RngOf(fault));
    Repeat(fault, run);
  });
}

Host* Faults::AnyUp(Rng* rng) {
  Host* const host = hosts_.Any(rng);
  return host->node.up() ? host : nullptr;
}

void Faults::Start() {
  const auto crash = [this](Fault fault, CrashKind kind) {
    Repeat(fault, [this, fault, kind](Rng* rng) {
      const bool all = rng->Percent(10);
      const uint64_t down = rng->Percent(30) ? rng->Below(20 * kSecond) : rng->Below(kSecond);
      Host* const one = AnyUp(rng);
      for (const auto& host : hosts_) {
        if (!host->node.up() || (!all && host.get() != one)) continue;
        dice_->Happened(fault);
        world_->Crash(host.get(), kind, down);
      }
    });
  };
  crash(Fault::kPowerLoss, plan_.power_loss());
  crash(Fault::kProcessKill, CrashKind::kProcess);
  Repeat(Fault::kMidIo, [this](Rng* rng) {
    Host* const host = AnyUp(rng);
    const uint64_t changes = rng->Below(rng->Percent(50) ? 10 : 200);
    if (host == nullptr) return;
    dice_->Happened(Fault::kMidIo);
    host->node.disk().KillAfter(changes);
  });
  Repeat(Fault::kHarshLoss, [this](Rng* rng) {
    Host* const host = AnyUp(rng);
    // Just before a sync, a file has the most to lose. Every path has a slash.
    constexpr std::array kFiles{"MANIFEST", "MANIFEST", "MANIFEST", ".log", "fence", "/"};
    const char* const file = kFiles[rng->Below(kFiles.size())];
    if (host == nullptr) return;
    dice_->Happened(Fault::kHarshLoss);
    host->node.disk().KillAtSyncOf(file);
  });
  Repeat(Fault::kLostTail, [this](Rng* rng) { LoseTail(rng, rng->Percent(50)); });
  Repeat(Fault::kWiped, [this](Rng* rng) {
    const uint64_t down = rng->Below(kSecond);
    if (rng->Percent(50)) {
      LoseWhenItMatters(rng, [this](Host* host) { Wipe(host, /*down=*/0); });
    } else {
      Wipe(AnyUp(rng), down);
    }
  });
  Repeat(Fault::kBitRot, [this](Rng* rng) { Rot(rng); });
  Repeat(Fault::kPause, [this](Rng* rng) {
    const uint64_t until =
        world_->now() + rng->Below(rng->Percent(20) ? 10 * kSecond : 2 * kSecond);
    Host* const host = LeaderOrAny(rng);
    if (!host->node.up()) return;
    dice_->Happened(Fault::kPause);
    host->paused_until = until;
  });
  Repeat(Fault::kPartition, [this](Rng* rng) { Partition(rng); });
  for (const Fault fault : {Fault::kSyncError, Fault::kWriteError, Fault::kReadError,
                            Fault::kShortRead, Fault::kNoSpace}) {
    Repeat(fault, [this, fault](Rng* rng) { FailDisk(fault, rng); });
  }
  Repeat(Fault::kClockJump, [this](Rng* rng) {
    Host* const host = hosts_.Any(rng);
    dice_->Happened(Fault::kClockJump);
    // Seconds, or months: far beyond what sessions live.
    const uint64_t most = rng->Percent(50) ? 10 * kSecond : 10'000'000 * kSecond;
    host->clock_offset_us = static_cast<int64_t>(rng->Below(2 * most)) - static_cast<int64_t>(most);
  });
  Repeat(Fault::kTransfer, [this](Rng* rng) {
    Host* const leader = hosts_.RunningLeader(world_->now());
    const NodeId to(rng->Below(hosts_.size() + 1));
    if (leader == nullptr) return;
    dice_->Happened(Fault::kTransfer);
    world_->Do(leader, [leader, to] { leader->node.TransferLeadership(to); });
  });
  Repeat(Fault::kMembership, [this](Rng* rng) { ChangeMembership(rng); });
  Repeat(Fault::kIsolate,
         [this](Rng* rng) { isolate_us_ = rng->Between(500 * kMillisecond, 8 * kSecond); });
  Repeat(Fault::kFlaky, [this](Rng* rng) { BeFlaky(rng); });
  Repeat(Fault::kSlowDisk, [this](Rng* rng) {
    Host* const host = hosts_.Any(rng);
    dice_->Happened(Fault::kSlowDisk);
    host->slow_until = world_->now() + rng->Between(kSecond, 10 * kSecond);
  });
  Repeat(Fault::kSessionLimits, [this](Rng* rng) { ChangeSessionLimits(rng); });
  Repeat(Fault::kRights, [this](Rng* rng) {
    if (rights_->ChangeRights(rng)) dice_->Happened(Fault::kRights);
  });
  Repeat(Fault::kBadTable, [this](Rng* rng) {
    Host* const host = AnyUp(rng);
    const uint64_t pick = rng->Next();
    if (host == nullptr) return;
    world_->Do(host, [&] {
      if (host->node.ReadBesideBadTable(pick)) dice_->Happened(Fault::kBadTable);
    });
  });
}

void Faults::Heal() {
  network_->RestoreLinks();
  isolate_us_ = 0;
  for (const auto& host : hosts_) {
    host->paused_until = 0;
    host->slow_until = 0;
    SimDisk& disk = host->node.disk();
    disk.SetCapacity(0);
    disk.SetFaultHook(nullptr);
    disk.KillAfter(UINT64_MAX);
    disk.SpareSyncs();
  }
}

uint64_t Faults::DrawTickUs() {
  const uint64_t skew = plan_.of(Fault::kSkew);
  if (skew == 0) return plan_.tick_us;
  dice_->Happened(Fault::kSkew);
  return plan_.tick_us * (100 - skew + dice_->RngOf(Fault::kSkew).Below(2 * skew + 1)) / 100;
}

uint64_t Faults::LogWriteUs(const Host& host, uint64_t usual_us) {
  if (world_->now() >= host.slow_until) return usual_us;
  return dice_->RngOf(Fault::kSlowDisk).Below(3000 * kMillisecond);
}

void Faults::BeforeStart(Host* host) {
  // The next start must cope with whatever this one leaves half done.
  if (plan_.of(Fault::kMidIo) > 0 && !world_->is_calm() &&
      dice_->RngOf(Fault::kMidIo).Percent(20)) {
    dice_->Happened(Fault::kMidIo);
    host->node.disk().KillAfter(dice_->RngOf(Fault::kMidIo).Below(100));
  }
}

void Faults::BeforeLogWrite(Host* host) {
  // Writes that remove entries are rare, so the power must be made to go just then.
  if (plan_.of(Fault::kMidIo) > 0 && !world_->is_calm() && host->node.HasRemovalWork() &&
      dice_->RngOf(Fault::kMidIo).Percent(50)) {
    dice_->Happened(Fault::kMidIo);
    host->node.disk().KillAfter(dice_->RngOf(Fault::kMidIo).Below(10));
  }
}

void Faults::AfterLeaderTookWrite(Host* leader) {
  if (isolate_us_ > 0) Isolate(leader, std::exchange(isolate_us_, 0));
}

// Marks the node as one whose disk may lose synced data. Returns false if that would leave no
// majority of nodes that were never marked.
bool Faults::PutAtRisk(Host* host) {
  // Only the first members can tell a directory that is gone from a first start.
  if (host == nullptr || host->node.id().value() > plan_.nodes) return false;
  const auto at_risk =
      std::count_if(hosts_.begin(), hosts_.end(), [](const auto& other) { return other->at_risk; });
  if (!host->at_risk && 2 * (static_cast<size_t>(at_risk) + 1) >= plan_.nodes) return false;
  host->at_risk = true;
  return true;
}

// Ends the node's process for `down`, with all that it wrote on its disk, for the caller to damage.
// False, and nothing happens, where that would be one node too many.
bool Faults::StopToDamage(Host* host, uint64_t down, Fault fault) {
  if (!PutAtRisk(host)) return false;
  world_->Crash(host, CrashKind::kProcess, down);
  checker_->OnDamaged(host->node.id());
  host->damaged = true;
  host->may_refuse = true;
  host->node.disk().SyncEverything();
  dice_->Happened(fault);
  return true;
}

// A node starts with less than it had synced: an older copy of its database, or a WAL without its
// end.
void Faults::LoseTail(Rng* rng, bool when_it_matters) {
  Host* const host = AnyUp(rng);
  const bool put_back = rng->Percent(when_it_matters ? 30 : 50);
  const uint64_t part = rng->Below(1000);
  const uint64_t down = when_it_matters ? 0 : rng->Below(kSecond);
  const auto lose = [this, put_back, part, down](Host* loser) {
    LoseTailOf(loser, put_back, part, down);
  };
  if (when_it_matters) {
    LoseWhenItMatters(rng, lose);
  } else {
    lose(host);
  }
}

void Faults::LoseTailOf(Host* host, bool put_back, uint64_t part, uint64_t down) {
  if (!StopToDamage(host, down, Fault::kLostTail)) return;
  SimDisk& disk = host->node.disk();
  if (put_back && !host->copy.empty()) {
    disk.PutBack(SimNode::kDatabase, host->copy);
    host->may_refuse = host->rotten;
    return;
  }
  std::string newest;
  for (const std::string& path : disk.Files()) {
    if (path.ends_with(".log") && !disk.Find(path)->data.empty()) newest = path;
  }
  if (newest.empty()) return;
  // Of what was logged: what was only written ahead is no loss.
  const uint64_t logged = disk.Find(newest)->data.find_last_not_of('\0') + 1;
  disk.LoseTail(newest, logged * part / 1000);
}

// A node loses its whole directory. Not before all have started: until then nothing was committed,
// and a member that the others wait for must come back.
void Faults::Wipe(Host* host, uint64_t down) {
  const bool all_started = std::ranges::all_of(
      hosts_, [](const auto& other) { return other->lost || other->node.has_database(); });
  if (!all_started || !StopToDamage(host, down, Fault::kWiped)) return;
  world_->Trace(host->node.name() + " loses its directory");
  host->node.Wipe();
}

// While some are cut off, and the disk of every other one is needed for what is committed, one of
// these loses it, and finds itself on the side of those that never had it.
void Faults::LoseWhenItMatters(Rng* rng, const std::function<void(Host*)>& lose) {
  Host* const leader = hosts_.Leader();
  const size_t first = rng->Below(hosts_.size());
  const uint64_t before = rng->Between(kSecond, 5 * kSecond);
  const uint64_t after = rng->Between(2 * kSecond, 10 * kSecond);
  Host* loser = nullptr;
  std::set<NodeId> behind;
  for (size_t i = 0; i < hosts_.size(); ++i) {
    Host* const host = hosts_[(first + i) % hosts_.size()];
    if (host == leader) continue;
    if (loser == nullptr && host->node.up() && PutAtRisk(host)) {
      loser = host;
    } else if (behind.size() < (hosts_.size() - 1) / 2) {
      behind.insert(host->node.id());
    }
  }
  if (leader == nullptr || loser == nullptr) return;
  network_->Split(behind);
  world_->At(before, [=, this]() mutable {
    if (world_->is_calm()) return;
    if (loser->node.up()) lose(loser);
    behind.insert(loser->node.id());
    network_->Split(behind);
  });
  world_->At(before + after, [this] { Reconnect(); });
}

void Faults::Rot(Rng* rng) {
  Host* const host = AnyUp(rng);
  const uint64_t what = rng->Below(10);
  const uint64_t pick = rng->Next();
  const uint64_t bit = rng->Next();
  const uint64_t down = rng->Below(kSecond);
  const bool was_damaged = host != nullptr && host->damaged;
  if (!StopToDamage(host, down, Fault::kBitRot)) return;
  host->rotten = true;
  SimDisk& disk = host->node.disk();
  std::vector<std::string> files = disk.Files();
  // The fence is the witness of what an earlier damage took. That both are lost is beyond what is
  // promised (docs/internals/durability.md).
  if (was_damaged) std::erase(files, SimNode::kFence);
  const std::string& file = files[pick % files.size()];
  const std::string current = std::string(SimNode::kDatabase) + "/CURRENT";
  if (what <= 1) {
    disk.Lose(current);
    host->must_refuse = true;
  } else if (what == 2) {
    disk.Lose(file);
    host->must_refuse = host->must_refuse || file == current;
  } else {
    disk.FlipBit(file, bit);
  }
}

// The next matching operation fails, or all writes for a while.
void Faults::FailDisk(Fault fault, Rng* rng) {
  Host* const host = AnyUp(rng);
  uint64_t after = rng->Below(50);
  const uint64_t room = rng->Below(50'000);
  const uint64_t full_us = rng->Between(kSecond, 20 * kSecond);
  if (host == nullptr || host->disk_failed) return;
  SimDisk& disk = host->node.disk();
  if (fault == Fault::kNoSpace) {
    dice_->Happened(fault);
    disk.SetCapacity(disk.bytes() + room);
    world_->At(full_us, [host] { host->node.disk().SetCapacity(0); });
    return;
  }
  const DiskOp failing = fault == Fault::kSyncError    ? DiskOp::kSync
                         : fault == Fault::kWriteError ? DiskOp::kWrite
                                                       : DiskOp::kRead;
  disk.SetFaultHook([this, host, failing, fault, after](DiskOp op,
                                                        const std::string& path) mutable {
    if (op != failing || after-- > 0) return DiskResult::kOk;
    after = UINT64_MAX;
    host->disk_failed = true;
    dice_->Happened(fault);
    world_->Trace(host->node.name() + " has a " + std::string(FaultName(fault)) + " at " + path);
    return fault == Fault::kShortRead ? DiskResult::kShort : DiskResult::kIoError;
  });
}

// Cuts links, one way or both; all are whole again after a while.
void Faults::Partition(Rng* rng) {
  dice_->Happened(Fault::kPartition);
  network_->RestoreLinks();
  const uint64_t kind = rng->Below(4);
  const NodeId victim = LeaderOrAny(rng)->node.id();
  for (const auto& a : hosts_) {
    for (const auto& b : hosts_) {
      if (a == b) continue;
      bool cut = false;
      if (kind == 0) cut = a->node.id() == victim || b->node.id() == victim;  // alone
      if (kind == 1) cut = a->node.id() == victim;                            // deaf to it
      if (kind == 2) cut = b->node.id() == victim;                            // it is deaf
      if (kind == 3) cut = rng->Percent(30);                                  // here and there
      if (cut) network_->Cut(a->node.id(), b->node.id());
    }
  }
  if (rng->Percent(50)) network_->ResetConnections(hosts_.Find(victim));
  world_->At(rng->Between(500 * kMillisecond, 15 * kSecond), [this] { Reconnect(); });
}

Host* Faults::LeaderOrAny(Rng* rng) {
  Host* const any = hosts_.Any(rng);
  const bool wants_leader = rng->Percent(50);
  Host* const leader = hosts_.Leader();
  return wants_leader && leader != nullptr ? leader : any;
}

void Faults::Isolate(Host* host, uint64_t for_us) {
  dice_->Happened(Fault::kIsolate);
  network_->Split({host->node.id()});
  if (dice_->RngOf(Fault::kIsolate).Percent(50)) network_->ResetConnections(host);
  world_->At(for_us, [this] { Reconnect(); });
}

// A network that heals is seldom well at once.
void Faults::Reconnect() {
  network_->RestoreLinks();
  Rng& rng = dice_->RngOf(Fault::kFlaky);
  if (!world_->is_calm() && plan_.of(Fault::kFlaky) > 0 && rng.Percent(70)) BeFlaky(&rng);
}

void Faults::BeFlaky(Rng* rng) {
  dice_->Happened(Fault::kFlaky);
  network_->BeFlaky(rng->Between(200 * kMillisecond, 4 * kSecond));
}

void Faults::ChangeMembership(Rng* rng) {
  Host* const leader = hosts_.RunningLeader(world_->now());
  const NodeId id(1 + rng->Below(hosts_.size()));
  const NodeId other(1 + rng->Below(hosts_.size()));
  const uint64_t what = rng->Below(5);
  const bool alone = rng->Percent(30);  // so that the change is not committed
  const uint64_t alone_us = rng->Between(kSecond, 8 * kSecond);
  if (leader == nullptr) return;
  const auto change = [=](const server::ClusterView& view) -> StatusOr<Membership> {
    Membership target = view.membership;
    if (what == 0 && !target.IsVoter(id)) {
      target.learners.insert(id);
    } else if (what == 1 && target.learners.contains(id)) {
      target.learners.erase(id);
      target.voters.insert(id);
    } else if (what == 2 && target.IsVoter(id) && target.voters.size() > 1) {
      target.voters.erase(id);  // it stays as a learner, so that it can come back
      target.learners.insert(id);
    } else if (what == 3 && target.IsVoter(id) && !target.IsVoter(other)) {
      target.voters.erase(id);  // two voters at once: through a joint configuration
      target.learners.erase(other);
      target.voters.insert(other);
      target.learners.insert(id);
    } else if (what == 4 && target.IsVoter(id) && !target.IsVoter(other) &&
               !target.removed.contains(other)) {
      target.voters.erase(id);  // for good: a new node takes the place of an old one
      target.learners.erase(other);
      target.voters.insert(other);
    } else {
      return Status(Code::kFailedPrecondition, "there is nothing to change");
    }
    return target;
  };
  const Index before = leader->node.core().config_index();
  world_->Do(leader, [&] {
    leader->node.ChangeMembers(change, [this](const StatusOr<Membership>& changed) {
      if (changed.ok()) ++membership_changes_;
    });
  });
  if (!leader->node.up() || leader->node.core().config_index() == before) return;
  dice_->Happened(Fault::kMembership);
  if (alone && plan_.of(Fault::kIsolate) > 0) Isolate(leader, alone_us);
}

// As a leader does whose flags ask for it. Fewer sessions than there are clients, and times shorter
// than what they wait between two writes.
void Faults::ChangeSessionLimits(Rng* rng) {
  store::SessionLimits limits;
  const uint64_t sessions_max = rng->Between(1, 5);
  const uint64_t ttl_ms = rng->Below(rng->Percent(50) ? 1'000 : 20'000);
  if (rng->Percent(70)) limits.sessions_max = sessions_max;
  if (rng->Percent(70)) limits.ttl_ms = ttl_ms;
  Host* const leader = hosts_.RunningLeader(world_->now());
  if (leader == nullptr) return;
  const uint64_t request = requests_->NewId();  // nobody waits for it
  dice_->Happened(Fault::kSessionLimits);
  world_->Do(leader, [&] {
    leader->node.Write(request, store::EncodeCommand(store::CommandType::kSessionLimits, request,
                                                     {}, store::EncodeSessionLimits(limits)));
  });
}

}  // namespace raftkv::sim
