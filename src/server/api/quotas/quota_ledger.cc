#include "server/api/quotas/quota_ledger.h"

#include "store/records/rules.h"

namespace raftkv::server {

QuotaLedger::QuotaLedger(const store::KvStore* store) : store_(store) {
  const MutexLock lock(&mutex_);
  FollowRules();
  news_.clear();  // these quotas were set before the start
}

void QuotaLedger::FollowRules() {
  const uint64_t stamp = store_->rules_stamp();
  if (std::exchange(stamp_, stamp) == stamp) return;
  const std::shared_ptr<const store::Rules> rules = store_->rules();
  std::erase_if(states_, [&, news = &news_](const auto& entry) {
    if (rules->quotas.contains(entry.first)) return false;
    news->push_back({QuotaName(entry.second->rule()) + " was removed"});
    return true;
  });
  std::vector<std::string> prefixes;
  for (const auto& [prefix, quota] : rules->quotas) {
    prefixes.push_back(prefix);
    std::shared_ptr<QuotaState>& state = states_[prefix];
    if (!state) state = std::make_shared<QuotaState>();
    if (state->rule().SerializeAsString() == quota.SerializeAsString()) continue;
    state->SetRule(quota);
    news_.push_back({QuotaName(quota) + " was set to " + QuotaLimitsText(quota) +
                     (quota.warn_only() ? "; it only warns" : "")});
  }
  prefixes_ = std::make_shared<const store::PrefixSet>(std::move(prefixes));
}

// A write enters the count before its claim is released. Both are read under the mutex, so no write
// is ever missing from both.
void QuotaLedger::Observe(QuotaState* state, Time now) const {
  state->Observe(store_->prefix_counts()->Of(state->rule().prefix()), now);
}

store::PrefixChanges QuotaLedger::NoGrowth() {
  const MutexLock lock(&mutex_);
  FollowRules();
  return store::PrefixChanges(prefixes_);
}

uint64_t QuotaLedger::last_release() {
  const MutexLock lock(&mutex_);
  return last_release_;
}

QuotaLedger::Decision QuotaLedger::Decide(const store::PrefixChanges& growth,
                                          const store::PrefixChanges& gross, uint64_t measured_at,
                                          bool is_final, Time now) {
  Decision decision;
  const MutexLock lock(&mutex_);
  FollowRules();
  // Backwards, so that the innermost of several full prefixes is named.
  for (size_t i = growth.sums().size(); i-- > 0;) {
    const store::KeysAndBytes sum = growth.sums()[i];
    const store::KeysAndBytes added = gross.sums()[i];
    if (added == store::KeysAndBytes()) continue;
    const auto found = states_.find(growth.set().prefixes()[i]);
    if (found == states_.end()) continue;
    QuotaState* const state = found->second.get();
    Observe(state, now);
    decision.verdict = std::max(decision.verdict, state->Judge(sum, added, measured_at));
    if (decision.verdict == QuotaVerdict::kRefuse)
      return {.verdict = QuotaVerdict::kRefuse,
              .refusal = is_final ? state->Refuse(state->Counted(sum, added)) : Status()};
    decision.claim.emplace_back(found->second, added);
  }
  if (decision.verdict == QuotaVerdict::kWait) decision.claim.clear();
  for (const auto& [state, sum] : decision.claim) state->Reserve(sum);
  return decision;
}

void QuotaLedger::Release(const QuotaClaim& claim) {
  const MutexLock lock(&mutex_);
  ++last_release_;
  for (const auto& [state, sum] : claim) state->Release(sum, last_release_);
}

std::vector<QuotaLedger::News> QuotaLedger::Step(Time now) {
  const MutexLock lock(&mutex_);
  FollowRules();
  for (const auto& [prefix, state] : states_) {
    Observe(state.get(), now);
    if (std::optional<std::string> text = state->TakeNews())
      news_.push_back({*std::move(text), state->is_full()});
  }
  return std::exchange(news_, {});
}

std::vector<raftkvpb::QuotaUse> QuotaLedger::Report(Time now) {
  const MutexLock lock(&mutex_);
  FollowRules();
  std::vector<raftkvpb::QuotaUse> report;
  for (const auto& [prefix, state] : states_) {
    Observe(state.get(), now);
    report.push_back(state->Report());
  }
  return report;
}

}  // namespace raftkv::server
