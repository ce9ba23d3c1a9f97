#include "server/activity/slow_log.h"

#include <absl/strings/str_replace.h>
#include <fmt/core.h>

#include <algorithm>
#include <vector>

#include "common/formats/terminal.h"
#include "common/text.h"

namespace raftkv::server {
namespace {

// A client chooses these texts, and must not be able to forge another field.
std::string QuotedField(const char* name, const std::string& text) {
  if (text.empty()) return "";
  return fmt::format(" {}=\"{}\"", name,
                     EscapeControls(absl::StrReplaceAll(text, {{"\\", "\\\\"}, {"\"", "\\\""}})));
}

std::string SummaryOf(const raftkvpb::SlowRequest& request) {
  std::vector<std::pair<double, std::string>> phases;
  for (const auto& phase : request.phases_ms()) {
    if (phase.second >= request.took_ms() / 20) phases.emplace_back(phase.second, phase.first);
  }
  std::ranges::sort(phases, std::greater());
  std::vector<std::string> parts;
  for (const auto& [ms, name] : phases) parts.push_back(fmt::format("{} {:.0f} ms", name, ms));
  std::string text = Join(parts, ", ");
  if (request.log_sync_ms() > request.took_ms() / 5)
    text += fmt::format("; this member's disk synced for {:.0f} ms", request.log_sync_ms());
  if (request.met_election()) text += "; the leader was missing or changed";
  return text;
}

std::string SlowLine(const raftkvpb::SlowRequest& request) {
  const raftkvpb::ClientName& client = request.client();
  return fmt::format(
      "slow request method={} took_ms={:.0f}{}{}{}{}{} request_bytes={} answer_bytes={}{}{}",
      request.method(), request.took_ms(), QuotedField("user", client.user()),
      QuotedField("certificate", client.certificate()), QuotedField("address", client.address()),
      QuotedField(request.is_key_cut() ? "key_begins" : "key", request.key()),
      QuotedField("range_end", request.range_end()), request.request_bytes(),
      request.answer_bytes(), QuotedField("result", request.result()),
      QuotedField("time", request.summary()));
}

}  // namespace

void SlowLog::OnSlowSync(Time begin, Time end) {
  constexpr size_t kSyncsMax = 64;
  slow_syncs_.emplace_back(begin, end);
  if (slow_syncs_.size() > kSyncsMax) slow_syncs_.pop_front();
}

std::vector<raftkvpb::SlowRequest> SlowLog::TakeUnsaved() {
  return {requests_.end() - std::exchange(unsaved_, 0), requests_.end()};
}

std::string SlowLog::Add(raftkvpb::SlowRequest request, Time begin, Time now) {
  if (request.phases_ms().contains("commit") || request.phases_ms().contains("read_index")) {
    std::chrono::duration<double, std::milli> syncing{0};
    for (const auto& [from, to] : slow_syncs_)
      syncing += std::clamp(to, begin, now) - std::clamp(from, begin, now);
    request.set_log_sync_ms(syncing.count());
    request.set_met_election(election_end_ > begin);
  }
  request.set_summary(SummaryOf(request));
  requests_.push_back(std::move(request));
  if (requests_.size() > kRequestsMax) requests_.pop_front();
  unsaved_ = std::min(unsaved_ + 1, std::ssize(requests_));

  if (now >= period_end_) {
    period_end_ = now + kLinePeriod;
    lines_ = 0;
  }
  if (++lines_ > kLinesMax) {
    ++not_logged_;
    return "";
  }
  std::string line = SlowLine(requests_.back());
  if (not_logged_ > 0) line += fmt::format(" not_logged_before={}", std::exchange(not_logged_, 0));
  return line;
}

}  // namespace raftkv::server
