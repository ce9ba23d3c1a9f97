#include "sim/recovery/backups.h"

#include <algorithm>
#include <vector>

#include "backup/shipper.h"
#include "sim/units.h"

namespace raftkv::sim {

// Holds what one process knows of the backup, and shows its node to the shipper.
class Backups::Member final : private backup::ShipperSource, private raft::LogReader {
 public:
  Member(const Host* host, backup::Place* place, Rng* rng)
      : epoch(host->epoch),
        // Small files make a round write several.
        shipper({.cluster = SimNode::kCluster, .file_bytes = rng->Between(500, 100'000)}, place,
                this),
        node_(host->node),
        rng_(rng) {}

  const uint64_t epoch;
  backup::Shipper shipper;
  Term term;  // in which it began its last round
  bool is_in_round = false;
  Index shipped_end;  // as it has last heard

 private:
  const raft::LogReader& log() const override { return *this; }
  Index log_first() const override { return node_.core().log().first(); }
  // Simulated leaders note no times, so the calendar is a fixed one.
  store::Calendar calendar() const override {
    store::Calendar fixed;
    fixed.Add({}, /*clock_ms=*/1, /*revision=*/1);
    return fixed;
  }
  ClusterHistory history() const override { return {HistoryId(1), SimNode::kCluster}; }
  Membership membership() const override { return node_.core().membership(); }
  uint64_t Random() override { return rng_->Next(); }
  Status Read(Index from, Index to, uint64_t bytes_max, std::vector<Entry>* out) const override {
    return node_.ReadLog(from, to, out, bytes_max);
  }

  const SimNode& node_;
  Rng* const rng_;
};

Backups::Backups(World* world, FaultDice* dice, const Network* network, const Checker* checker)
    : world_(world),
      dice_(dice),
      network_(network),
      checker_(checker),
      round_every_us_(world->plan().of(Fault::kBackup)),
      rng_(dice->RngOf(Fault::kBackup)),
      judge_(checker),
      place_({[this] { return Fails(3) ? Status(Code::kUnavailable, "no answer") : Status::Ok(); },
              [this](const std::string& path, const std::string& bytes) {
                return FinishUpload(path, bytes);
              }}) {}

Backups::~Backups() = default;

void Backups::Start() {
  if (round_every_us_ > 0) ScheduleRound();
}

Backups::Member& Backups::MemberOf(Host* host) {
  std::unique_ptr<Member>& member = members_[host->node.id()];
  if (!member || member->epoch != host->epoch) {
    member = std::make_unique<Member>(host, &place_, &rng_);
  }
  return *member;
}

// As server::BackupProgress, with no limit on the bytes that are kept.
Index Backups::FirstNeeded(Host* host) {
  if (round_every_us_ == 0) return {};
  const Index end = MemberOf(host).shipped_end;
  const Index first = host->node.core().log().first();
  return end.none() || end + 1 >= first ? std::max(end, first) : Index();
}

bool Backups::IsBehind() const {
  if (round_every_us_ == 0) return false;
  // A leader whose disk has rotted may be unable to read its log.
  const Host* const leader = world_->hosts().Leader();
  if (leader != nullptr && leader->rotten) return false;
  return complete_to_ < checker_->LastCommand(checker_->committed());
}

void Backups::ScheduleRound() {
  world_->At(rng_.Between(1, 2 * round_every_us_), [this] {
    for (const auto& host : world_->hosts()) {
      if (host->node.up() && host->paused_until <= world_->now() &&
          host->node.core().role() == raft::Role::kLeader) {
        BeginRound(host.get());
      }
    }
    ScheduleRound();
  });
}

void Backups::BeginRound(Host* host) {
  Member& member = MemberOf(host);
  if (member.is_in_round) return;
  if (member.term != host->node.core().term()) member.shipper.Forget();
  member.term = host->node.core().term();
  member.is_in_round = true;
  world_->Do(host, [this, host] {
    host->node.ReadBarrier([this, host](const Status& passed) {
      MemberOf(host).is_in_round = passed.ok();
      if (!passed.ok()) return;
      // The backup's thread may be slow to go on, and by then another node may lead.
      const uint64_t delay_us = rng_.Below(Fails(15) ? 5 * kSecond : kMillisecond);
      world_->On(host, delay_us, [this, host] { Ship(host); });
    });
  });
}

void Backups::Ship(Host* host) {
  Member& member = MemberOf(host);
  member.is_in_round = false;
  const store::AppliedRecord applied = host->node.store().applied();
  const BackupJudge::Shipping shipping{host->node.core().log().first(), applied.position.index};
  const bool can_continue = judge_.CanContinue(shipping);
  const std::string before = member.shipper.series();
  const BackupJudge judge_before = judge_;
  const Status status = member.shipper.ShipAndMark(applied, applied.time_ms).status();
  const std::string& series = member.shipper.series();
  world_->Trace(host->node.name() + " ships up to " + std::to_string(shipping.applied.value()) +
                " in " + series + ": " + status.ToString());
  if (can_continue && !series.empty() && series != before && !judge_before.HasSeries(series)) {
    throw Violation(host->node.name() + " begins a new series, although its log continues one");
  }
  if (!status.ok()) return;
  judge_.OnShipped(series, shipping);
  complete_to_ = std::max(complete_to_, shipping.applied);
  if (!last_shipper_.none() && last_shipper_ != host->node.id()) dice_->Happened(Fault::kBackup);
  last_shipper_ = host->node.id();
  TellMembers(*host, member.shipper.end());
}

void Backups::TellMembers(const Host& leader, Index end) {
  for (const auto& host : world_->hosts()) {
    const bool hears =
        host.get() == &leader || network_->Reaches(leader.node.id(), host->node.id());
    if (host->node.up() && hears) MemberOf(host.get()).shipped_end = end;
  }
}

// A write that fails may have taken effect, or may do so much later.
Status Backups::FinishUpload(const std::string& path, const std::string& bytes) {
  judge_.OnWriting(path, bytes);
  if (!Fails(10)) {
    Store(path, bytes);
    return Status::Ok();
  }
  const uint64_t fate = rng_.Below(3);
  if (fate == 0) Store(path, bytes);
  if (fate == 1) world_->At(rng_.Below(5 * kSecond), [this, path, bytes] { Store(path, bytes); });
  return {Code::kUnavailable, "no answer"};
}

void Backups::Store(const std::string& path, const std::string& bytes) {
  place_.Put(path, bytes);
  judge_.OnStored(path);
}

}  // namespace raftkv::sim
