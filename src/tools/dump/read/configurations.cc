#include "tools/dump/read/configurations.h"

#include <fmt/core.h>

#include "common/membership_codec.h"
#include "tools/support/progress.h"

namespace raftkv::tools::dump {

StatusOr<std::vector<Configuration>> ReadConfigurations(
    store::Engine* engine, const LogMeta& meta,
    const std::function<void(const std::string&)>& damaged) {
  std::vector<Configuration> found;
  if (meta.membership.ok() && meta.before_first.ok()) {
    found.push_back({*meta.before_first, /*in_log=*/false, *meta.membership});
  } else {
    damaged("the configuration at the log's start: " + (meta.membership.ok()
                                                            ? meta.before_first.status().message()
                                                            : meta.membership.status().message()));
  }
  RAFTKV_ASSIGN_OR_RETURN(const LogBounds bounds, ReadLogBounds(engine, meta));
  Progress progress("reading the log", "entries", bounds.last + 1 - bounds.first);
  const auto take = [&](const LogRecord& record) {
    progress.Add();
    const uint64_t index = record.index.value();
    if (!record.missing_to.none()) {
      return damaged(fmt::format("entries {} to {} are missing", index, record.missing_to.value()));
    }
    if (!record.entry.ok()) {
      return damaged(fmt::format("entry {}: {}", index, record.entry.status().message()));
    }
    if (record.entry->kind != EntryKind::kConfig) return;
    StatusOr<Membership> membership = DecodeMembership(record.entry->payload);
    if (!membership.ok()) {
      return damaged(
          fmt::format("the configuration in entry {}: {}", index, membership.status().message()));
    }
    found.push_back({{record.index, record.entry->term}, /*in_log=*/true, *std::move(membership)});
  };
  RAFTKV_RETURN_IF_ERROR(ForEachRecord(engine, bounds.first, bounds.last, take));
  return found;
}

}  // namespace raftkv::tools::dump
