// The faults of a run, each from a generator of its own.
#include "sim/faults.h"

#include <algorithm>
#include <array>
#include <utility>

#include "server/replica/member_rules.h"
#include "sim/clients/rights_client.h"
#include "sim/cluster.h"
#include "sim/units.h"
#include "store/records/command.h"
#include "store/records/session_limits.h"

namespace raftkv::sim {
void Faults::Repeat(Fault fault, const std::function<void(Rng*)>& run) {
  const uint64_t every = plan_.of(fault);
  if (every == 0) return;
  world_->At(every / 2 + world_->RngOf(fault).Below(every), [this, fault, run] {
    if (!world_->is_calm) run(&world_->RngOf(fault));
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
        if (!host->node.up() || (!all && host != one)) continue;
        world_->Count(fault);
        host->Crash(kind, down);
      }
    });
  };
  crash(Fault::kPowerLoss, plan_.power_loss());
  crash(Fault::kProcessKill, CrashKind::kProcess);
  Repeat(Fault::kMidIo, [this](Rng* rng) {
    Host* const host = AnyUp(rng);
    const uint64_t changes = rng->Below(rng->Percent(50) ? 10 : 200);
    if (host == nullptr) return;
    world_->Count(Fault::kMidIo);
    host->node.disk().KillAfter(changes);
  });
  Repeat(Fault::kHarshLoss, [this](Rng* rng) {
    Host* const host = AnyUp(rng);
    // Just before a sync, a file has the most to lose. Every path has a slash.
    constexpr std::array kFiles{"MANIFEST", "MANIFEST", "MANIFEST", ".log", "fence", "/"};
    const char* const file = kFiles[rng->Below(kFiles.size())];
    if (host == nullptr) return;
    world_->Count(Fault::kHarshLoss);
    host->node.disk().KillAtSyncOf(file);
  });
  Repeat(Fault::kLostTail, [this](Rng* rng) {
    for (Host* host : hosts_) {
      if (!host->runs() || !rng->Percent(60)) continue;
      host->truth()->older_copy = host->node.disk().CopyOf(SimNode::kDatabase);
      // The newest configuration may not be on the disk yet.
      const Membership& newest = host->node.core().membership();
      const std::set alone{host->node.id()};
      host->truth()->may_be_only_voter_in_copy =
          newest.voters == alone ||
          host->node.store().Configuration().value_or(newest).voters == alone;
    }
  });
  Repeat(Fault::kLostTail, [this](Rng* rng) { LoseTail(rng, rng->Percent(50)); });
  Repeat(Fault::kWiped, [this](Rng* rng) {
    if (rng->Percent(50)) {
      LoseWhenItMatters(rng, [this](Host* host) { Wipe(host); });
    } else {
      Wipe(AnyUp(rng));
    }
  });
  Repeat(Fault::kBitRot, [this](Rng* rng) { Rot(rng); });
  Repeat(Fault::kPause, [this](Rng* rng) {
    const uint64_t until =
        world_->now() + rng->Below(rng->Percent(20) ? 10 * kSecond : 2 * kSecond);
    Host* const host = LeaderOrAny(rng);
    if (!host->node.up()) return;
    world_->Count(Fault::kPause);
    host->paused_until = until;
  });
  Repeat(Fault::kPartition, [this](Rng* rng) { Partition(rng); });
  for (const Fault fault : {Fault::kSyncError, Fault::kWriteError, Fault::kReadError,
                            Fault::kShortRead, Fault::kNoSpace}) {
    Repeat(fault, [this, fault](Rng* rng) { FailDisk(fault, rng); });
  }
  Repeat(Fault::kClockJump, [this](Rng* rng) {
    Host* const host = hosts_.Any(rng);
    world_->Count(Fault::kClockJump);
    const int64_t before = host->clock_ahead_us;
    // Seconds, or months: far beyond what sessions live.
    const uint64_t most = rng->Percent(50) ? 10 * kSecond : 10'000'000 * kSecond;
    host->clock_ahead_us = static_cast<int64_t>(rng->Below(2 * most)) - static_cast<int64_t>(most);
    (host->clock_ahead_us < before ? host->clock_set_back_at : host->clock_set_forward_at) =
        world_->NewId();
    world_->Trace("the clock of " + host->name() + " is now " +
                  std::to_string(host->clock_ahead_us / 1000) + " ms ahead");
  });
  Repeat(Fault::kTransfer, [this](Rng* rng) {
    Host* const leader = hosts_.RunningLeader();
    const NodeId to = rng->Percent(25) ? NodeId() : hosts_.Any(rng)->node.id();
    if (leader == nullptr) return;
    world_->Count(Fault::kTransfer);
    leader->Do([leader, to] { leader->node.TransferLeadership(to); });
  });
  Repeat(Fault::kMembership, [this](Rng* rng) { ChangeMembership(rng); });
  Repeat(Fault::kIsolate, [this](Rng* rng) {
    world_->on_leader_write = [this, for_us = rng->Between(500 * kMillisecond, 8 * kSecond)](
                                  Host* leader) { Isolate(leader, for_us); };
  });
  Repeat(Fault::kFlaky, [this](Rng* rng) { BeFlaky(rng); });
  Repeat(Fault::kSlowDisk, [this](Rng* rng) {
    Host* const host = hosts_.Any(rng);
    world_->Count(Fault::kSlowDisk);
    host->slow_until = world_->now() + rng->Between(kSecond, 10 * kSecond);
  });
  Repeat(Fault::kSessionLimits, [this](Rng* rng) { ChangeSessionLimits(rng); });
  Repeat(Fault::kRights, [this](Rng* rng) {
    Host* const leader = hosts_.RunningLeader();
    if (leader == nullptr) return;
    world_->Count(Fault::kRights);
    ChangeRights(leader, &leader->cluster()->requests, rng);
  });
  Repeat(Fault::kBadTable, [this](Rng* rng) {
    Host* const host = AnyUp(rng);
    const uint64_t pick = rng->Next();
    if (host == nullptr) return;
    host->Do([&] {
      if (host->node.ReadBesideBadTable(pick)) world_->Count(Fault::kBadTable);
    });
  });
}

void Faults::Calm() {
  world_->Trace("the faults stop");
  world_->is_calm = true;
  world_->illness = {};
  network_->RestoreLinks();
  world_->on_leader_write = nullptr;
  for (const auto& host : hosts_) {
    host->paused_until = 0;
    host->slow_until = 0;
    SimDisk& disk = host->node.disk();
    disk.SetCapacity(0);
    disk.SetSize(SimDisk::kUsualSize);
    disk.SetFaultHook(nullptr);
    disk.KillAfter(UINT64_MAX);
    disk.SpareSyncs();
  }
}

// Marks the node as one whose disk may lose synced data. Returns false if that would leave no
// majority of nodes that were never marked.
bool Faults::PutAtRisk(Host* host) {
  if (host == nullptr) return false;
  const auto at_risk = std::count_if(hosts_.begin(), hosts_.end(),
                                     [](const auto& other) { return other->is_at_risk; });
  if (!host->is_at_risk && 2 * (static_cast<size_t>(at_risk) + 1) >= plan_.nodes) return false;
  host->is_at_risk = true;
  return true;
}

// Ends the node's process for `down`, with all that it wrote on its disk, for the caller to damage.
// False, and nothing happens, where that would be one node too many.
bool Faults::StopToDamage(Host* host, uint64_t down, Fault fault) {
  if (!PutAtRisk(host)) return false;
  world_->Trace(host->name() + " suffers " + std::string(FaultName(fault)));
  host->Crash(CrashKind::kProcess, down);
  host->truth()->run = 0;
  host->node.disk().SyncEverything();
  world_->Count(fault);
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
  Truth* const truth = host->truth();
  truth->has_lost_tail = true;
  if (put_back && !truth->older_copy.empty()) {
    // The only voter can't fetch what it has lost.
    truth->may_refuse_start = truth->may_refuse_start || truth->may_be_only_voter_in_copy;
    return disk.PutBack(SimNode::kDatabase, truth->older_copy);
  }
  std::string newest;
  for (const std::string& path : disk.Files()) {
    if (path.starts_with("/node/db/") && path.ends_with(".log") && !disk.Find(path)->data.empty())
      newest = path;
  }
  if (newest.empty()) return;
  truth->may_refuse_start = true;
  // Of what was logged: what was only written ahead is no loss.
  const uint64_t logged = disk.Find(newest)->data.find_last_not_of('\0') + 1;
  disk.LoseTail(newest, logged * part / 1000);
}

// A node loses its whole directory. Not before all have started: until then nothing was committed,
// and a member that the others wait for must come back.
void Faults::Wipe(Host* host) {
  const bool all_started = std::ranges::all_of(
      hosts_, [](const Host* other) { return other->is_at_risk || other->truth() != nullptr; });
  if (!all_started || !StopToDamage(host, 0, Fault::kWiped)) return;
  host->Mount({});
  host->SwitchOn();
}

// While some are cut off, and the disk of every other one is needed for what is committed, one of
// these loses it, and finds itself on the side of those that never had it.
void Faults::LoseWhenItMatters(Rng* rng, const std::function<void(Host*)>& lose) {
  Host* const leader = hosts_.Leader();
  const size_t first = rng->Below(hosts_.size());
  const uint64_t before = rng->Between(kSecond, 5 * kSecond);
  const uint64_t after = rng->Between(2 * kSecond, 10 * kSecond);
  Host* loser = nullptr;
  std::set<const Host*> behind;
  for (size_t i = 0; i < hosts_.size(); ++i) {
    Host* const host = hosts_[(first + i) % hosts_.size()];
    if (host == leader) continue;
    if (loser == nullptr && host->node.up() && PutAtRisk(host)) {
      loser = host;
    } else if (behind.size() < (hosts_.size() - 1) / 2) {
      behind.insert(host);
    }
  }
  if (leader == nullptr || loser == nullptr) return;
  network_->Split(behind);
  world_->At(before, [=, this]() mutable {
    if (world_->is_calm) return;
    if (loser->node.up()) lose(loser);
    behind.insert(loser);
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
  const bool was_damaged = host != nullptr && host->truth()->is_damaged();
  if (!StopToDamage(host, down, Fault::kBitRot)) return;
  host->truth()->is_rotten = true;
  SimDisk& disk = host->node.disk();
  std::vector<std::string> files = disk.Files();
  // The fence is the witness of what an earlier damage took. That both are lost is beyond what is
  // promised (docs/internals/durability.md).
  if (was_damaged) std::erase(files, SimNode::kFence);
  const std::string& file = files[pick % files.size()];
  const std::string current = std::string(SimNode::kDatabase) + "/CURRENT";
  world_->Trace("the rot is in " + (what <= 1 ? current : file));
  if (what <= 1) {
    disk.Lose(current);
  } else if (what == 2) {
    disk.Lose(file);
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
  // A file that ends too early is damage, so a member with --heal gives up its data and its vote.
  if (fault == Fault::kShortRead && host->flags.heals && !PutAtRisk(host)) return;
  SimDisk& disk = host->node.disk();
  if (fault == Fault::kNoSpace) {
    world_->Count(fault);
    disk.SetCapacity(disk.bytes() + room);
    world_->At(full_us, [host] { host->node.disk().SetCapacity(0); });
    return;
  }
  const DiskOp failing = fault == Fault::kSyncError    ? DiskOp::kSync
                         : fault == Fault::kWriteError ? DiskOp::kWrite
                                                       : DiskOp::kRead;
  disk.SetFaultHook(
      [this, host, failing, fault, after](DiskOp op, const std::string& path) mutable {
        if (op != failing || after-- > 0) return DiskResult::kOk;
        after = UINT64_MAX;
        host->disk_failed = true;
        if (op == DiskOp::kRead) host->truth()->had_read_error = true;
        world_->Count(fault);
        world_->Trace(host->name() + " has a " + std::string(FaultName(fault)) + " at " + path);
        return fault == Fault::kShortRead ? DiskResult::kShort : DiskResult::kIoError;
      });
}

// Cuts links, one way or both; all are whole again after a while.
void Faults::Partition(Rng* rng) {
  world_->Count(Fault::kPartition);
  network_->RestoreLinks();
  const uint64_t kind = rng->Below(4);
  Host* const victim = LeaderOrAny(rng);
  for (const auto& a : hosts_) {
    for (const auto& b : hosts_) {
      if (a == b) continue;
      bool cut = false;
      if (kind == 0) cut = a == victim || b == victim;  // alone
      if (kind == 1) cut = a == victim;                 // deaf to it
      if (kind == 2) cut = b == victim;                 // it is deaf
      if (kind == 3) cut = rng->Percent(30);            // here and there
      if (cut) network_->Cut(a, b);
    }
  }
  if (rng->Percent(50)) network_->ResetConnections(victim);
  world_->At(rng->Between(500 * kMillisecond, 15 * kSecond), [this] { Reconnect(); });
}

Host* Faults::LeaderOrAny(Rng* rng) {
  Host* const any = hosts_.Any(rng);
  const bool wants_leader = rng->Percent(50);
  Host* const leader = hosts_.Leader();
  return wants_leader && leader != nullptr ? leader : any;
}

void Faults::Isolate(Host* host, uint64_t for_us) {
  world_->Count(Fault::kIsolate);
  network_->Split({host});
  if (world_->RngOf(Fault::kIsolate).Percent(50)) network_->ResetConnections(host);
  world_->At(for_us, [this] { Reconnect(); });
}

// A network that heals is seldom well at once.
void Faults::Reconnect() {
  network_->RestoreLinks();
  Rng& rng = world_->RngOf(Fault::kFlaky);
  if (!world_->is_calm && plan_.of(Fault::kFlaky) > 0 && rng.Percent(70)) BeFlaky(&rng);
}

void Faults::BeFlaky(Rng* rng) {
  world_->Count(Fault::kFlaky);
  network_->BeFlaky(rng->Between(200 * kMillisecond, 4 * kSecond));
}

void Faults::ChangeMembership(Rng* rng) {
  Host* const leader = hosts_.RunningLeader();
  Host* const host = hosts_.Any(rng);
  const NodeId id = host->node.id();
  // A new member can join only while the others have a quorum, so it gets no vote before it runs.
  NodeId learner;
  for (const Host* each : hosts_) {
    if (leader == nullptr || each->cluster() != leader->cluster()) continue;
    if (leader->node.core().membership().IsLearner(each->node.id())) learner = each->node.id();
  }
  const NodeId fresh(rng->Next());
  const uint64_t kind = rng->Below(5);
  const bool adds_learner = kind > 1;
  const bool promotes = kind > 0;
  const bool takes_vote = kind != 1;
  const bool removes = kind == 4;
  const bool alone = rng->Percent(30);  // so that the change is not committed
  const uint64_t alone_us = rng->Between(kSecond, 8 * kSecond);
  if (leader == nullptr) return;
  const auto change = [=](const server::ClusterView& view) -> StatusOr<Membership> {
    Membership target = view.membership;
    // This fails unless the machine's member was removed.
    if (auto added = server::AddMember(view, fresh, {host->url()}, adds_learner, SIZE_MAX);
        added.ok())
      return added;
    // If one voter goes and another comes, that takes a joint configuration.
    if (promotes && target.learners.erase(learner) > 0) target.voters.insert(learner);
    if (takes_vote && target.voters.size() > 1 && target.voters.erase(id) > 0 && !removes)
      target.learners.insert(id);
    if (target == view.membership)
      return Status(Code::kFailedPrecondition, "there is nothing to change");
    return target;
  };
  const bool was_voter = leader->node.core().membership().IsVoter(id);
  const auto is_proposed = std::make_shared<bool>(false);
  const auto note_proposal = [=, this](Index before) {
    if (!leader->node.up() || leader->node.core().config_index() == before) return;
    if (std::exchange(*is_proposed, true)) return;
    world_->Count(Fault::kMembership);
    Truth* const data = host->truth();
    if (removes && was_voter && data != nullptr && data->cluster == leader->cluster())
      data->is_being_removed = true;
    if (alone && plan_.of(Fault::kIsolate) > 0) Isolate(leader, alone_us);
  };
  // The leader may first wait for its members. It proposes in a turn in which it computes the change.
  const auto noted_change = [=, this](const server::ClusterView& view) {
    world_->At(0, std::bind_front(note_proposal, leader->node.core().config_index()));
    return change(view);
  };
  leader->Do([&] {
    leader->node.ChangeMembers(noted_change, [this](const StatusOr<Membership>& changed) {
      if (changed.ok()) ++world_->summary.configs;
    });
  });
}

// As a leader does whose flags ask for it. Fewer sessions than there are clients, and times shorter
// than what they wait between two writes.
void Faults::ChangeSessionLimits(Rng* rng) {
  store::SessionLimits limits;
  const uint64_t sessions_max = rng->Between(1, 5);
  const uint64_t ttl_ms = rng->Below(rng->Percent(50) ? 1'000 : 20'000);
  if (rng->Percent(70)) limits.sessions_max = sessions_max;
  if (rng->Percent(70)) limits.ttl_ms = ttl_ms;
  Host* const leader = hosts_.RunningLeader();
  if (leader == nullptr) return;
  const uint64_t request = world_->NewId();  // nobody waits for it
  world_->Count(Fault::kSessionLimits);
  leader->Do([&] {
    leader->node.Write(request, store::EncodeCommand(store::CommandType::kSessionLimits, request,
                                                     {}, store::EncodeSessionLimits(limits)));
  });
}

}  // namespace raftkv::sim
