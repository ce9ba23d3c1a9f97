#include "tools/salvage/garbled_keys.h"

#include <algorithm>
#include <span>

#include "store/records/mvcc.h"

namespace raftkv::tools::dump {

StatusOr<GarbledKeys> FindGarbledKeys(const Sources& sources) {
  constexpr size_t kGarbledMax = 1000;
  GarbledKeys garbled;
  if (sources.size() == 1 || std::ranges::all_of(sources, &StateRemains::has_checksums))
    return garbled;
  const auto data_key = [](const Zipper::Found& found) {
    store::Revision revision;
    store::RevisionRecord change;
    const bool is_intact =
        store::DecodeRevisionKey(found.record->key, &revision).ok() &&
        store::DecodeRevisionRecord(found.record->key, found.record->value, &change).ok();
    return is_intact ? store::DataKey(change.user_key, revision) : "";
  };
  const auto is_checked = [&](const Zipper::Found& found) {
    return sources[found.source]->has_checksums;
  };
  size_t agreeing = 0;
  const auto compare = [&](std::span<const Zipper::Found> found) {
    const Zipper::Found& best = *std::ranges::max_element(found, {}, is_checked);
    const std::string right = data_key(best);
    for (const Zipper::Found& each : found) {
      if (&each == &best || is_checked(each) || right.empty() || garbled.wrong.size() > kGarbledMax)
        continue;
      const std::string own = data_key(each);
      if (own == right) {
        ++agreeing;
        continue;
      }
      garbled.wrong.insert(own);
      if (!is_checked(best)) garbled.in_doubt.insert({own, right});
      sources[each.source]->AddGap(KeySpan::OfKey(each.record->key));
      sources[each.source]->AddGap(KeySpan::OfKey(right));
    }
    return Status::Ok();
  };
  RAFTKV_RETURN_IF_ERROR(ZipKind(sources, store::kRevisionKind).ForEach(compare));
  if (garbled.wrong.size() > std::min(kGarbledMax, agreeing / 20))
    return ErrOtherHistory("they have different keys at the same revisions");
  return garbled;
}

}  // namespace raftkv::tools::dump
