#include "sim/filling/filling_cluster.h"

#include <algorithm>
#include <array>
#include <numeric>
#include <string>

#include <fmt/format.h>
#include <spdlog/spdlog.h>

#include "sim/machine/seams.h"

namespace raftkv::sim::filling {

FillingCluster::FillingCluster(const Plan& plan, bool trace)
    : rng_(plan.seed),
      trace_(trace),
      has_long_history_(plan.seed % 4 == 0),
      brief_key_bytes_(std::array<size_t, 3>{600, 100, 300}[plan.seed % 3]),
      group_bytes_(rng_.Percent(50) ? 10 : 200) {
  SeedRocksDb(static_cast<uint32_t>(rng_.Next()));
  if (trace) spdlog::set_level(spdlog::level::info);
}

RunSummary FillingCluster::Run() {
  const uint64_t small = rng_.Between(4, 8) * kReserveBytes;
  const uint64_t usual = rng_.Percent(30) ? small : rng_.Between(small, 100 * kReserveBytes);
  // On a large disk merges are large too, and may be behind when something else takes the room.
  const bool shrinks = rng_.Percent(40);
  for (const uint64_t bytes : {shrinks ? 100 * kReserveBytes : small, usual, usual}) {
    members_.emplace_back(rng_.Next(), bytes);
  }
  for (int round = 0; round < 2; ++round) {
    while (!HasAlarm()) {
      Fill();
      FillingMember& first = members_.front();
      if (shrinks && first.used_bytes() > small - kReserveBytes)
        first.LeaveFree(kReserveBytes * 3 / 2);
    }
    for (uint64_t ticks = rng_.Below(30); ticks > 0; --ticks) Tick();
    DeleteMost();
    AwaitSpace();
  }
  for (FillingMember& member : members_) {
    member.Tick(log_);
    if (member.Hash() != members_.front().Hash()) throw Violation("the members' keys differ");
    summary_.hash = summary_.hash * 31 + member.trace().hash;
    summary_.disk_operations += member.trace().operations;
  }
  return summary_;
}

void FillingCluster::Append(store::CommandType type, const google::protobuf::MessageLite& request) {
  const std::string command = store::EncodeCommand(type, 0, {}, request.SerializeAsString());
  log_.push_back({Index(++summary_.committed), Term(1), EntryKind::kCommand,
                  std::make_shared<const std::string>(command)});
}

// Crashes end early, so that no restart helps a planner that is stuck.
void FillingCluster::Tick() {
  ++summary_.steps;
  summary_.micros += 100'000;
  for (FillingMember& member : members_) {
    if (summary_.steps < 300 && rng_.Below(300) == 0) {
      member.CrashAndRestart();
      ++summary_.restarts;
    }
    member.Tick(log_);
  }
  if (!trace_) return;
  fmt::print("tick {}: used {} {} {}, alarm {}\n", summary_.steps, members_[0].used_bytes(),
             members_[1].used_bytes(), members_[2].used_bytes(), HasAlarm());
}

bool FillingCluster::HasAlarm() const {
  return std::ranges::any_of(members_, &FillingMember::has_alarm);
}

std::string FillingCluster::RandomBytes(size_t size) {
  std::string bytes(size, '\0');
  for (char& byte : bytes) byte = static_cast<char>(rng_.Next());
  return bytes;
}

uint64_t FillingCluster::Put() {
  const uint64_t group = rng_.Below(group_bytes_.size());
  etcdserverpb::PutRequest put;
  put.set_key(fmt::format("{:03}/{}", group, revision_++));
  put.set_value(RandomBytes(rng_.Percent(large_percent_) ? 8000 : 1500));
  group_bytes_[group] += put.value().size();
  Append(store::CommandType::kPut, put);
  return put.value().size();
}

uint64_t FillingCluster::PutAndDelete() {
  etcdserverpb::PutRequest put;
  put.set_key("brief/" + RandomBytes(brief_key_bytes_));
  put.set_value(RandomBytes(100));
  Append(store::CommandType::kPut, put);
  etcdserverpb::DeleteRangeRequest request;
  request.set_key(put.key());
  Append(store::CommandType::kDeleteRange, request);
  revision_ += 2;
  return 4 * put.key().size() + put.value().size();
}

void FillingCluster::Fill() {
  for (uint64_t bytes = 0; bytes < kReserveBytes / 16;)
    bytes += has_long_history_ && rng_.Percent(98) ? PutAndDelete() : Put();
  if (rng_.Below(60) == 0) members_[rng_.Below(members_.size())].RequestDefragmentation();
  Tick();
}

void FillingCluster::DeleteMost() {
  const uint64_t kept = rng_.Below(3);
  for (size_t group = 0; group < group_bytes_.size(); ++group) {
    if (group % 3 == kept || std::exchange(group_bytes_[group], 0) == 0) continue;
    etcdserverpb::DeleteRangeRequest request;
    request.set_key(fmt::format("{:03}/", group));
    request.set_range_end(fmt::format("{:03}0", group));
    Append(store::CommandType::kDeleteRange, request);
    ++revision_;
  }
  etcdserverpb::CompactionRequest compaction;
  compaction.set_revision(revision_);
  Append(store::CommandType::kCompact, compaction);
  if (rng_.Percent(30)) members_.front().RequestDefragmentation();
}

void FillingCluster::AwaitSpace() {
  constexpr int kTicksMax = 10 * 60 * 30;
  const uint64_t live = std::reduce(group_bytes_.begin(), group_bytes_.end());
  const auto is_done = [live](const FillingMember& member) {
    return !member.has_alarm() && !member.is_requested() &&
           member.used_bytes() < live * 3 / 2 + kReserveBytes / 2;
  };
  for (int ticks = 0; !std::ranges::all_of(members_, is_done); ++ticks) {
    if (ticks == kTicksMax)
      throw Stuck(fmt::format("the space does not come back; {} bytes are live", live));
    Tick();
  }
}

}  // namespace raftkv::sim::filling
