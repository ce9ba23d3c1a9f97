#include "store/quotas/prefix_counts.h"

#include <utility>

#include "common/usage/prefix_end.h"

namespace raftkv::store {

void PrefixCounts::Track(std::vector<std::string> prefixes, int64_t revision, bool has_same_keys) {
  const MutexLock lock(&mutex_);
  const auto before = std::exchange(tallies_, {});
  for (const std::string& prefix : prefixes) {
    const auto known = before.find(prefix);
    tallies_[prefix] =
        has_same_keys && known != before.end() ? known->second : Tally{.id = ++last_id_};
  }
  revision_ = revision;
  tracked_ = prefixes.empty() ? nullptr : std::make_shared<const PrefixSet>(std::move(prefixes));
}

void PrefixCounts::Follow(const PrefixChanges& batch, int64_t revision) {
  const MutexLock lock(&mutex_);
  auto sum = batch.sums().begin();
  for (auto& [prefix, tally] : tallies_) tally.changes += *sum++;
  revision_ = revision;
}

PrefixCounts::Count PrefixCounts::Of(std::string_view prefix) const {
  const MutexLock lock(&mutex_);
  const auto found = tallies_.find(prefix);
  if (found == tallies_.end()) return {};
  return {found->second.start + found->second.changes, found->second.is_complete};
}

std::vector<std::string> PrefixCounts::Uncounted() const {
  const MutexLock lock(&mutex_);
  std::vector<std::string> prefixes;
  for (const auto& [prefix, tally] : tallies_) {
    if (!tally.is_complete) prefixes.push_back(prefix);
  }
  return prefixes;
}

std::shared_ptr<std::mutex> PrefixCounts::TurnToCount(std::string_view prefix) const {
  const MutexLock lock(&mutex_);
  const auto found = tallies_.find(prefix);
  return found == tallies_.end() || found->second.is_complete ? nullptr : found->second.turn;
}

std::optional<PrefixCounts::Pass> PrefixCounts::BeginPass(std::string_view prefix) const {
  const MutexLock lock(&mutex_);
  const auto found = tallies_.find(prefix);
  if (found == tallies_.end() || found->second.is_complete) return std::nullopt;
  return Pass{found->first, revision_, found->second.id, found->second.changes};
}

Status PrefixCounts::RunPass(const Pass& pass, MvccView* view) {
  constexpr int64_t kKeysBetweenNotes = 1024;
  const std::string end = PrefixEnd(pass.prefix);
  KeysAndBytes found;
  bool is_wanted = true;
  const auto add = [&](const KeyVersion& version) {
    found += KeysAndBytes::OfKey(version.key, version.value_bytes());
    if (found.keys % kKeysBetweenNotes == 0) is_wanted = Note(pass, found, /*is_complete=*/false);
    return is_wanted;
  };
  RAFTKV_RETURN_IF_ERROR(
      view->Scan(KeyRange::Of(pass.prefix, end), pass.revision, Values::kSkip, add));
  Note(pass, found, /*is_complete=*/true);
  return Status::Ok();
}

bool PrefixCounts::Note(const Pass& pass, KeysAndBytes found, bool is_complete) {
  const MutexLock lock(&mutex_);
  const auto tally = tallies_.find(pass.prefix);
  if (tally == tallies_.end() || tally->second.id != pass.id || tally->second.is_complete)
    return false;
  tally->second.start = found - pass.changes;
  tally->second.is_complete = is_complete;
  return true;
}

}  // namespace raftkv::store
