#include "torture/judges/lost_writes.h"

#include <algorithm>
#include <limits>
#include <set>
#include <string_view>
#include <unordered_set>
#include <utility>
#include <vector>

namespace raftkv::torture {
namespace {

bool IsWrite(const check::Step& step) {
  return step.kind == check::StepKind::kPut || step.deleted.value_or(false);
}

}  // namespace

WriteCount CountWrites(const StoreHistory& history, const check::History& operations) {
  std::unordered_set<std::string_view> values;
  std::set<std::pair<int64_t, std::string_view>> deletes;
  for (const Event& event : history.events) {
    if (event.now->is_delete) {
      deletes.emplace(event.now->mod_revision, event.now->key);
    } else {
      values.insert(event.now->value);
    }
  }
  std::vector<const check::Operation*> writes;
  for (const check::Operation& op : operations) {
    if (op.outcome != check::Outcome::kOk || op.taken() == nullptr) continue;
    if (std::ranges::any_of(*op.taken(), IsWrite)) writes.push_back(&op);
  }
  std::ranges::sort(writes, {}, &check::Operation::invoke_ns);
  // The lowest revision of writes[i] and all that began after it.
  std::vector<int64_t> lowest(writes.size() + 1, std::numeric_limits<int64_t>::max());
  for (size_t i = writes.size(); i-- > 0;) {
    const int64_t revision = writes[i]->revision;
    lowest[i] = revision == 0 ? lowest[i + 1] : std::min(lowest[i + 1], revision);
  }
  WriteCount count;
  for (const check::Operation* op : writes) {
    const auto later =
        std::ranges::upper_bound(writes, op->return_ns, {}, &check::Operation::invoke_ns);
    const bool went_back = lowest[static_cast<size_t>(later - writes.begin())] <= op->revision;
    const bool is_covered = op->revision > 0 && op->revision <= history.last;
    for (const check::Step& step : *op->taken()) {
      if (!IsWrite(step)) continue;
      ++count.acknowledged;
      const bool has_event = step.kind == check::StepKind::kPut
                                 ? values.contains(*step.value)
                                 : deletes.contains({op->revision, step.key});
      if (!went_back && (has_event || !is_covered)) continue;
      if (count.lost++ == 0) count.first_lost = check::Describe(*op, 0);
    }
  }
  return count;
}

}  // namespace raftkv::torture
