#include "server/activity/trend_history.h"

#include <utility>

#include "common/events/packed_events.h"

namespace raftkv::server {

// Each sample has its buckets' bounds, so that a damaged line costs no other.
void TrendHistory::Add(const raftkvpb::ReportResponse& report) {
  raftkvpb::ReportResponse sample;
  sample.set_time_ms(report.time_ms());
  *sample.mutable_requests() = report.requests();
  *sample.mutable_syncs() = report.syncs();
  for (const char* name : {kSampledStart, kSampledCpu, kSampledMemory, kSampledDisk, kSampledTerm,
                           kSampledHasLeader}) {
    if (const auto value = SampledMetric(report, name)) (*sample.mutable_metrics())[name] = *value;
  }
  own_start_ = SampledMetric(sample, kSampledStart).value_or(0);
  file_->Add(PackEvent(kSampleKind, sample));
}

void TrendHistory::AddWonElection(int64_t time_ms, uint64_t term) {
  raftkvpb::WonElection election;
  election.set_time_ms(time_ms);
  election.set_term(term);
  file_->Add(PackEvent(kElectedKind, election));
}

void TrendHistory::CopyTo(raftkvpb::Trend* trend) const {
  google::protobuf::RepeatedPtrField<raftkvpb::ReportResponse>* run = nullptr;
  double run_start = 0;
  for (const TimelineEvent& event : file_->Since(0)) {
    if (const auto election = UnpackEvent<raftkvpb::WonElection>(kElectedKind, event))
      *trend->add_elections() = *election;
    auto sample = UnpackEvent<raftkvpb::ReportResponse>(kSampleKind, event);
    if (!sample) continue;
    const double start = SampledMetric(*sample, kSampledStart).value_or(0);
    if (run != nullptr && start == run_start) {
      run->rbegin()->mutable_requests()->clear_seconds();
      run->rbegin()->mutable_syncs()->clear_seconds();
    } else {
      run = start == own_start_ ? trend->mutable_reports()
                                : trend->add_earlier_runs()->mutable_reports();
      run_start = start;
    }
    *run->Add() = *std::move(sample);
  }
}

}  // namespace raftkv::server
