#include "replay/replay.h"

#include <algorithm>
#include <span>
#include <vector>

#include <fmt/core.h>

#include "store/records/command.h"

namespace raftkv::replay {
namespace {

// Applied at once: bounds memory, and is large enough for RocksDB's batches to be efficient.
constexpr uint64_t kReplayBytes = 4 << 20;

// Returns whether the entry raises the revision, copies revisions, or ends several leases.
// Other entries make one revision at most.
bool MakesManyRevisions(const Entry& entry) {
  if (entry.kind != EntryKind::kCommand) return false;
  const StatusOr<store::Command> command = store::DecodeCommand(*entry.payload);
  return command.ok() && (command->type == store::CommandType::kLeaseExpire ||
                          command->type == store::CommandType::kCopy ||
                          command->type == store::CommandType::kRaiseRevision);
}

// Returns the first entries, which together make at most `revisions` revisions, or else just one.
std::span<const Entry> FirstEntries(std::span<const Entry> entries, uint64_t revisions) {
  entries = entries.first(std::min<uint64_t>(entries.size(), revisions));
  const auto count = std::ranges::find_if(entries, MakesManyRevisions) - entries.begin();
  return entries.first(std::max<size_t>(count, 1));
}

// Drops the results of each batch, because all of them together can be much larger than the entries.
void ApplyUnanswered(std::span<const Entry> entries, store::KvStore* kv) {
  std::vector<store::ApplyResult> results(entries.size());
  const std::vector<bool> nobody(entries.size(), false);  // waits for an answer
  for (size_t next = 0; next < entries.size();) {
    const size_t end = kv->ApplySome(entries, next, nobody, &results);
    while (next < end) results[next++] = {};
  }
}

void ApplyEntries(std::span<const Entry> all, const Options& options, store::KvStore* kv) {
  size_t begin = 0;
  for (size_t i = 0; options.alone && i < all.size(); ++i) {
    if (!options.alone(all[i])) continue;
    ApplyUnanswered(all.subspan(begin, i - begin), kv);
    ApplyUnanswered(all.subspan(i, 1), kv);
    options.after_alone(all[i]);
    begin = i + 1;
  }
  ApplyUnanswered(all.subspan(begin), kv);
}

}  // namespace

StatusOr<uint64_t> ApplyLog(const raft::LogReader& log, const Options& options,
                            store::KvStore* kv) {
  const int64_t revision = options.revision;
  uint64_t count = 0;
  std::vector<Entry> entries;
  std::span<const Entry> rest;  // of `entries`, not yet applied
  while (kv->applied().position.index < options.last && kv->revision() != revision) {
    if (rest.empty()) {
      entries.clear();
      RAFTKV_RETURN_IF_ERROR(
          log.Read(kv->applied().position.index + 1, options.last, kReplayBytes, &entries));
      rest = entries;
    }
    const int64_t before = kv->revision();
    const std::span<const Entry> next =
        revision == 0 ? rest : FirstEntries(rest, revision - before);
    ApplyEntries(next, options, kv);
    if (revision != 0 && kv->revision() > revision) {
      return Status(Code::kOutOfRange,
                    fmt::format("the log cannot be stopped at revision {}: entry {} raises the "
                                "revision, or ends several leases at once; use revision:{} or "
                                "revision:{}",
                                revision, next.back().index.value(), before, kv->revision()));
    }
    rest = rest.subspan(next.size());
    count += next.size();
    if (options.on_progress) options.on_progress(next.size());
  }
  return count;
}

}  // namespace raftkv::replay
