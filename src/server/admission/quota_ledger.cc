#include "server/admission/quota_ledger.h"

#include <algorithm>
#include <ranges>

#include "common/errors/reason.h"
#include "store/records/rules.h"

namespace raftkv::server {

QuotaLedger::QuotaLedger(const store::KvStore* store, Refusals* refusals)
    : store_(store), refusals_(refusals) {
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
    news->push_back({store::QuotaName(entry.second->rule()) + " was removed"});
    return true;
  });
  std::vector<std::string> prefixes;
  for (const auto& [prefix, quota] : rules->quotas) {
    prefixes.push_back(prefix);
    std::shared_ptr<QuotaState>& state = states_[prefix];
    if (!state) state = std::make_shared<QuotaState>();
    if (state->rule().SerializeAsString() == quota.SerializeAsString()) continue;
    state->SetRule(quota);
    news_.push_back({store::QuotaName(quota) + " was set to " + QuotaLimitsText(quota) +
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

bool QuotaLedger::AreCounted(const store::PrefixChanges& most) {
  const MutexLock lock(&mutex_);
  for (const auto& [prefix, sum] : std::views::zip(most.set().prefixes(), most.sums())) {
    const auto found = states_.find(prefix);
    if (sum == store::KeysAndBytes() || found == states_.end() || found->second->rule().warn_only())
      continue;
    if (!store_->prefix_counts()->Of(prefix).is_complete) return false;
  }
  return true;
}

QuotaLedger::Decision QuotaLedger::Decide(const store::PrefixChanges& growth,
                                          const store::PrefixChanges& most, Holder holder,
                                          bool is_final, Time now) {
  QuotaClaim claim;
  bool must_wait = false;
  const MutexLock lock(&mutex_);
  FollowRules();
  // Backwards, so that the innermost of several full prefixes is named.
  for (size_t i = most.sums().size(); i-- > 0;) {
    if (most.sums()[i] == store::KeysAndBytes()) continue;
    const auto found = states_.find(most.set().prefixes()[i]);
    if (found == states_.end()) continue;
    const std::shared_ptr<QuotaState>& state = found->second;
    Observe(state.get(), now);
    const store::KeysAndBytes room = growth.sums()[i];
    const QuotaVerdict verdict = state->Judge(room);
    if (verdict == QuotaVerdict::kRefuse) {
      if (is_final) refusals_->Note(Limit::kQuota, holder.client);
      return {.verdict = verdict, .refusal = is_final ? state->Refuse(room) : Status()};
    }
    must_wait |= verdict == QuotaVerdict::kWait;
    claim.rooms.emplace_back(state, room);
    if (auto counted = state->ForReplicas()) claim.counted.push_back(*std::move(counted));
  }
  if (must_wait) return {.verdict = QuotaVerdict::kWait};
  std::ranges::reverse(claim.counted);
  for (const auto& [state, room] : claim.rooms) state->Reserve(room);
  return {.claim = std::move(claim)};
}

void QuotaLedger::Release(const QuotaClaim& claim, const Status& result, Holder holder, Time now) {
  const MutexLock lock(&mutex_);
  for (const auto& [state, room] : claim.rooms) state->Release(room);
  if (result.reason() != Reason::kQuotaExceeded) return;
  refusals_->Note(Limit::kQuota, holder.client);
  // It counts for the innermost quota that has no room for it now. A transaction that has taken
  // another branch may seem to fit all, and then counts for the outermost.
  const QuotaClaim::Room* blamed = nullptr;
  for (const QuotaClaim::Room& each : claim.rooms) {
    if (each.first->rule().warn_only()) continue;
    blamed = &each;
    Observe(each.first.get(), now);
    if (each.first->Judge(each.second) == QuotaVerdict::kRefuse) break;
  }
  if (blamed != nullptr) (void)blamed->first->Refuse(blamed->second);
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
