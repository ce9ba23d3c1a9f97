#include "server/admission/quota_state.h"

#include <fmt/core.h>

#include <cmath>

namespace raftkv::server {

std::string QuotaLimitsText(const raftkvpb::Quota& quota) {
  const std::string keys = quota.has_max_keys() ? fmt::format("{} keys", quota.max_keys()) : "";
  if (!quota.has_max_bytes()) return keys;
  return fmt::format("{}{}{} bytes", keys, keys.empty() ? "" : " and ", quota.max_bytes());
}

void QuotaState::Limit::Set(const store::QuotaLimit& next) {
  if (next != rule) *this = {.rule = next};
}

void QuotaState::Limit::Observe(int64_t use) {
  is_full = !rule.Takes(use, 1) || (is_full && rule.IsWithinMargin(use));
}

void QuotaState::SetRule(const raftkvpb::Quota& quota) {
  // The use may have grown far beyond the limit while the quota was higher, or only warned.
  if (quota.SerializeAsString() != rule_.SerializeAsString()) lowest_bytes_.reset();
  rule_ = quota;
  keys_.Set(store::QuotaLimit::OnKeys(quota));
  bytes_.Set(store::QuotaLimit::OnBytes(quota));
}

void QuotaState::Observe(const store::PrefixCounts::Count& count, Time now) {
  now_ = now;
  count_ = count;
  keys_.Observe(count.use.keys);
  bytes_.Observe(count.use.bytes);
  if (!count.is_complete) {
    if (!counting_since_) counting_since_ = now;
    return;
  }
  counting_since_.reset();
  lowest_bytes_ = std::min(lowest_bytes_.value_or(INT64_MAX), count.use.bytes);
  if (samples_.empty() || now - samples_.back().time >= kRateSpanMin)
    samples_.push_back({now, count.use});
  while (now - samples_.front().time > kRateSpanMax) samples_.pop_front();
}

bool QuotaState::Fits(store::KeysAndBytes use, store::KeysAndBytes growth) const {
  return store::FitsQuota(rule_, use, growth, lowest_bytes_.value_or(count_.use.bytes));
}

QuotaVerdict QuotaState::Judge(store::KeysAndBytes growth) const {
  if (rule_.warn_only() || OnlyGrowth(growth) == store::KeysAndBytes()) return QuotaVerdict::kAdmit;
  if (!Fits(count_.use, growth)) return QuotaVerdict::kRefuse;
  if (counting_since_ && now_ - *counting_since_ < kCountPatience) return QuotaVerdict::kWait;
  return Fits(count_.use + in_progress_, growth) ? QuotaVerdict::kAdmit : QuotaVerdict::kWait;
}

std::optional<store::CountedQuota> QuotaState::ForReplicas() const {
  if (rule_.warn_only() || !count_.is_complete) return std::nullopt;
  return store::CountedQuota{rule_.prefix(), lowest_bytes_.value_or(count_.use.bytes)};
}

Status QuotaState::Refuse(store::KeysAndBytes growth) {
  ++refused_;
  const bool is_for_keys = !keys_.rule.Takes(count_.use.keys, growth.keys);
  Limit& limit = is_for_keys ? keys_ : bytes_;
  // One large write does not make a prefix full that has room for many small ones.
  limit.is_full = limit.rule.IsWithinMargin(is_for_keys ? count_.use.keys : count_.use.bytes);
  return store::ErrQuotaExceeded(rule_, count_.use, growth);
}

std::optional<std::string> QuotaState::TakeNews() {
  if (!count_.is_complete || is_full() == was_told_full_) return std::nullopt;
  if (is_full()) {
    if (told_full_at_ && now_ - *told_full_at_ < std::chrono::minutes(1)) return std::nullopt;
    told_full_at_ = now_;
  }
  was_told_full_ = is_full();
  const char* const effect = rule_.warn_only() ? "; it only warns" : "; growth is refused";
  return fmt::format("{} {}, with {} keys and {} bytes{}", store::QuotaName(rule_),
                     is_full() ? "is full" : "has room again", count_.use.keys, count_.use.bytes,
                     is_full() ? effect : "");
}

raftkvpb::QuotaUse QuotaState::Report() const {
  raftkvpb::QuotaUse report;
  *report.mutable_quota() = rule_;
  report.set_refused(refused_);
  if (!count_.is_complete) return report;
  report.set_keys(static_cast<uint64_t>(count_.use.keys));
  report.set_bytes(static_cast<uint64_t>(count_.use.bytes));
  const auto is_near = [](const Limit& limit, int64_t use) {
    const std::optional<int64_t> most = limit.rule.most();
    return most && use >= *most - *most / 10;
  };
  report.set_state(is_near(keys_, count_.use.keys) || is_near(bytes_, count_.use.bytes)
                       ? raftkvpb::QuotaUse::NEARLY_FULL
                       : raftkvpb::QuotaUse::OPEN);
  if (is_full()) report.set_state(raftkvpb::QuotaUse::FULL);
  AddForecast(&report);
  return report;
}

void QuotaState::AddForecast(raftkvpb::QuotaUse* report) const {
  const Sample& oldest = samples_.front();
  if (now_ - oldest.time < kRateSpanMin) return;
  const double seconds = std::chrono::duration<double>(now_ - oldest.time).count();
  const store::KeysAndBytes change = count_.use - oldest.use;
  report->set_measured_seconds(static_cast<uint32_t>(seconds));
  report->set_keys_per_second(static_cast<double>(change.keys) / seconds);
  report->set_bytes_per_second(static_cast<double>(change.bytes) / seconds);
  const auto foretell = [&](const Limit& limit, int64_t use, double rate) {
    const std::optional<int64_t> most = limit.rule.most();
    if (is_full() || !most || rate <= 0) return;
    constexpr double kLongest = 1e12;
    const auto left = static_cast<uint64_t>(
        std::min(std::ceil(static_cast<double>(*most - use) / rate), kLongest));
    if (!report->has_full_in_seconds() || left < report->full_in_seconds())
      report->set_full_in_seconds(left);
  };
  foretell(keys_, count_.use.keys, report->keys_per_second());
  foretell(bytes_, count_.use.bytes, report->bytes_per_second());
}

}  // namespace raftkv::server
