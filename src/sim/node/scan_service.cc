#include "sim/node/scan_service.h"

#include <algorithm>
#include <utility>

#include "sim/machine/seams.h"

namespace raftkv::sim {

// The node has crashed. Paused scans must let go of RocksDB before that is closed.
ScanService::~ScanService() {
  for (auto& [id, scan] : scans_) {
    if (scan.coroutine == nullptr || scan.coroutine->has_ended()) continue;
    scan.result.was_cancelled = true;
    try {
      scan.coroutine->Resume();
    } catch (const ProcessEnd&) {  // NOLINT(bugprone-empty-catch): the process has ended already
    }
  }
}

void ScanService::Add(uint64_t request, Holder holder, etcdserverpb::RangeRequest range) {
  const StatusOr<ScanId> id = scheduler_.Add(holder, /*may_refuse=*/true);
  if (!id.ok()) {
    unsent_.push_back({{.request = request, .status = id.status(), .was_refused = true}});
    return;
  }
  scans_[*id] = {holder, std::move(range), {.request = request}};
  TakeTurns();
}

void ScanService::Cancel(uint64_t request) {
  const auto scan = std::ranges::find_if(
      scans_, [request](const auto& each) { return each.second.result.request == request; });
  if (scan == scans_.end()) return;
  scan->second.result.was_cancelled = true;
  if (scheduler_.Cancel(scan->first)) {
    unsent_.push_back({std::move(scan->second.result)});
    scans_.erase(scan);
  }
  TakeTurns();
}

void ScanService::TakeTurns() {
  while (const std::optional<ScanId> id = scheduler_.NextTurn()) turns_.push_back(*id);
}

std::optional<ScanResult> ScanService::Work(Rng* rng) {
  std::optional<ScanResult> sent;
  if (!turns_.empty() && (unsent_.empty() || rng->Percent(70))) {
    const auto turn = turns_.begin() + static_cast<ptrdiff_t>(rng->Below(turns_.size()));
    const ScanId id = *turn;
    turns_.erase(turn);
    RunSlice(id);
  } else if (!unsent_.empty()) {
    scheduler_.OnSent(unsent_.front().holder, unsent_.front().bytes);
    sent = std::move(unsent_.front().result);
    unsent_.pop_front();
  }
  TakeTurns();
  return sent;
}

void ScanService::RunSlice(ScanId id) {
  Scan& scan = scans_.at(id);
  if (scan.coroutine == nullptr) {
    scan.coroutine = std::make_unique<Coroutine>(env_, [this, id, &scan] { Read(id, &scan); });
  }
  scan.coroutine->Resume();
  if (!scan.coroutine->has_ended()) return;
  scan.coroutine.reset();
  if (std::exchange(scan.has_lost_place, false) && !scan.result.was_cancelled) {
    scan.result.was_begun_again = true;
    scheduler_.Requeue(id);
    return;
  }
  const size_t bytes = scan.result.response.ByteSizeLong();
  scheduler_.OnAnswer(id, bytes);
  scheduler_.End(id);
  unsent_.push_back({std::move(scan.result), scan.holder, bytes});
  scans_.erase(id);
}

// Does what ReadLanes::RunScan does.
void ScanService::Read(ScanId id, Scan* scan) {
  ScanResult& result = scan->result;
  server::SliceMeter meter(limits_);
  const auto is_wanted = [&] { return !scan->has_lost_place && !result.was_cancelled; };
  const auto may_go_on = [&](const store::ScanWork& work) {
    if (is_wanted() && meter.EndsSlice(work)) {
      scan->has_lost_place = !scheduler_.EndSlice(id, work.kept);
      if (!scan->has_lost_place) scan->coroutine->Pause();
    }
    return is_wanted();
  };
  const int64_t revision = store_->revision();
  StatusOr<etcdserverpb::RangeResponse> response =
      store_->Range(scan->range, {.may_go_on = may_go_on});
  result.was_overtaken = store_->revision() != revision;
  result.status = response.status();
  result.response = response.ok() ? *std::move(response) : etcdserverpb::RangeResponse();
}

}  // namespace raftkv::sim
