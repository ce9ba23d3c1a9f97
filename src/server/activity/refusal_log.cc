#include "server/activity/refusal_log.h"

#include <string>

#include "common/events/events.h"
#include "common/formats/terminal.h"
#include "server/metrics/scrape.h"

namespace raftkv::server {
namespace {

// Returns a text such as "alice@10.0.0.7", as `raftkvctl clients` shows it.
std::string HolderText(const raftkvpb::ClientName& client) {
  const std::string& name = client.user().empty() ? client.certificate() : client.user();
  return name.empty() ? client.address() : EscapeControls(name) + "@" + client.address();
}

}  // namespace

raftkvpb::ClientName RefusalLog::NameOf(uint64_t client) const {
  raftkvpb::RecentRequest request;
  request.set_subject(raftkvpb::RecentRequest::CLIENTS);
  raftkvpb::RecentResponse known;
  if (client != 0) recorder_->Report(request, &known);
  for (const raftkvpb::ClientLoad& load : known.clients()) {
    const raftkvpb::ClientName& name = load.client();
    if (ClientKey(name.user(), name.certificate(), name.address()) == client) return name;
  }
  return {};
}

void RefusalLog::Step(int64_t now_ms) {
  constexpr int64_t kLogPauseMs = 60'000;
  const MutexLock lock(&mutex_);
  for (size_t i = 0; i < kLimits; ++i) {
    const auto limit = static_cast<Limit>(i);
    Seen& seen = seen_[i];
    if (const uint64_t count = refusals_->count(limit); std::exchange(seen.count, count) != count) {
      seen.last_ms = now_ms;
      seen.holder = NameOf(refusals_->TakeHolder(limit));
    }
    if (seen.logged == seen.count || std::abs(now_ms - seen.logged_ms) < kLogPauseMs) continue;
    const LimitText& text = TextOf(limit);
    const std::string holder = HolderText(seen.holder);
    LogEvent(EventKind::kNetwork, LogLevel::kWarning,
             "refused clients at the limit '{}', which is {}; refusals={} holder={}. {}", text.name,
             text.what, seen.count - seen.logged, holder.empty() ? "unknown" : holder, text.advice);
    seen.logged = seen.count;
    seen.logged_ms = now_ms;
  }
}

void RefusalLog::AddToReport(raftkvpb::ReportResponse* report) const {
  const MutexLock lock(&mutex_);
  for (size_t i = 0; i < kLimits; ++i) {
    if (seen_[i].count == 0) continue;
    const LimitText& text = TextOf(static_cast<Limit>(i));
    raftkvpb::LimitRefusals* const row = report->add_refusals();
    row->set_limit(std::string(text.name));
    row->set_what(std::string(text.what));
    row->set_advice(std::string(text.advice));
    row->set_count(seen_[i].count);
    row->set_last_ms(seen_[i].last_ms);
    row->set_holder(HolderText(seen_[i].holder));
  }
}

// Anybody may read the metrics, so they name no user.
void RefusalLog::Collect(Scrape* out) const {
  const MutexLock lock(&mutex_);
  for (size_t i = 0; i < kLimits; ++i) {
    const auto limit = static_cast<Limit>(i);
    const std::string name(TextOf(limit).name);
    out->SetCounter("raftkv_refusals_total", "How often a limit had no room for a client",
                    static_cast<double>(refusals_->count(limit)), {{"limit", name}});
    if (seen_[i].holder.address().empty()) continue;
    out->SetGauge("raftkv_limit_holder",
                  "1, with the address that held the most of a limit at its last refusal", 1,
                  {{"address", seen_[i].holder.address()}, {"limit", name}});
  }
}

}  // namespace raftkv::server
