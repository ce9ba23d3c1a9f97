// Stores protobuf messages as events, in the files of plots and slow requests. The event's text is
// the message in base64.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "common/events/events.h"
#include "common/formats/base64.h"

namespace raftkv {

inline constexpr char kSampleKind[] = "sample";    // a raftkvpb.ReportResponse
inline constexpr char kElectedKind[] = "elected";  // a raftkvpb.WonElection
inline constexpr char kSlowKind[] = "slow";        // a raftkvpb.SlowRequest

// The metrics of a sample. Samples with the same start are of one run, so their counters compare.
inline constexpr char kSampledStart[] = "process_start_time_seconds";
inline constexpr char kSampledCpu[] = "process_cpu_seconds_total";
inline constexpr char kSampledMemory[] = "process_resident_memory_bytes";
inline constexpr char kSampledDisk[] = "raftkv_disk_bytes";
inline constexpr char kSampledTerm[] = "raftkv_raft_term";
inline constexpr char kSampledHasLeader[] = "raftkv_raft_has_leader";

template <typename Message>
TimelineEvent PackEvent(const char* kind, const Message& message) {
  return {message.time_ms(), kind, "info", ToBase64(message.SerializeAsString())};
}

// Returns nullopt if the event is of another kind, or holds no such message.
template <typename Message>
std::optional<Message> UnpackEvent(std::string_view kind, const TimelineEvent& event) {
  if (event.kind != kind) return std::nullopt;
  const std::optional<std::string> bytes = FromBase64(event.text);
  Message message;
  if (!bytes || !message.ParseFromString(*bytes)) return std::nullopt;
  return message;
}

template <typename Sample>
std::optional<double> SampledMetric(const Sample& sample, const char* name) {
  const auto found = sample.metrics().find(name);
  if (found == sample.metrics().end()) return std::nullopt;
  return found->second;
}

}  // namespace raftkv
