#include "server/admission/quota_ledger.h"

#include <algorithm>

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
    const auto& [prefix, state] = *found;
    Observe(state.get(), now);
    const store::KeysAndBytes room = state->RoomFor(growth.sums()[i], most.sums()[i]);
    const QuotaVerdict verdict = state->Judge(room);
    if (verdict == QuotaVerdict::kRefuse) {
      if (is_final) refusals_->Note(Limit::kQuota, holder.client);
      return {.verdict = verdict, .refusal = is_final ? state->Refuse(room) : Status()};
    }
    must_wait |= verdict == QuotaVerdict::kWait;
    claim.rooms.emplace_back(state, room);
    if (room == most.sums()[i]) continue;
    claim.bounds.push_back(
        {prefix, static_cast<uint64_t>(room.keys), static_cast<uint64_t>(room.bytes)});
  }
  if (must_wait) return {.verdict = QuotaVerdict::kWait};
  std::ranges::reverse(claim.bounds);
  for (const auto& [state, room] : claim.rooms) state->Reserve(room);
  return {.claim = std::move(claim)};
}

void QuotaLedger::Release(const QuotaClaim& claim) {
  const MutexLock lock(&mutex_);
  for (const auto& [state, room] : claim.rooms) state->Release(room);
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
