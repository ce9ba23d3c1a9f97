#include "tools/dump/commands/left_out.h"

#include <optional>

#include <fmt/core.h>

#include "raft/acknowledged.h"
#include "tools/dump/read/log_reader.h"
#include "wal/fence.h"

namespace raftkv::tools::dump {
namespace {

void Note(const std::string& text, Report* report) {
  report->Flush();
  fmt::print(stderr, "raftkv-dump: note: {}\n", text);
}

// Returns the last entry that the node is known to have acknowledged, if its log ends before that.
// Damage of the fence or of the log is left for `verify` to report.
std::optional<Index> FindLostAcknowledged(const NodeDirectory& directory, const LogMeta& meta,
                                          const LogBounds& bounds) {
  // A running node's fence is newer than the log that was opened.
  if (directory.live() || !meta.before_first.ok()) return std::nullopt;
  const store::NodeIdentity& identity = directory.engine()->identity();
  const auto fence =
      wal::Fence::Read(directory.path() + "/" + wal::kFenceFile, identity.cluster, identity.node);
  const auto term = ReadLastTerm(directory.engine(), bounds);
  if (!fence.ok() || !term.ok()) return std::nullopt;
  const std::optional<wal::FenceRecord>& record = *fence;
  if (!record || (!*term && bounds.first <= bounds.last)) return std::nullopt;
  const LogPosition last{bounds.last, term->value_or(meta.before_first->term)};
  if (!raft::IsShort(last, record->acknowledged)) return std::nullopt;
  return record->acknowledged.at_least.index;
}

}  // namespace

void ReportLeftOut(const NodeDirectory& directory, Index shown, std::string_view advice,
                   Report* report) {
  const LogMeta meta = ReadLogMeta(directory.engine());
  const StatusOr<LogBounds> bounds = ReadLogBounds(directory.engine(), meta);
  if (!bounds.ok()) {
    report->Problem("the log may hold later writes: " + bounds.status().message());
    return;
  }
  if (bounds->last > shown) {
    Note(fmt::format("this is the state as of index {}, and the log goes on to index {}. Clients "
                     "may have seen the later entries; {}",
                     shown.value(), bounds->last.value(), advice),
         report);
  }
  if (const std::optional<Index> acknowledged = FindLostAcknowledged(directory, meta, *bounds)) {
    report->Problem(fmt::format(
        "writes may be missing: the log ends at index {} and lacks entries that this node had "
        "acknowledged, at least up to index {}; use another member's directory",
        bounds->last.value(), acknowledged->value()));
  }
}

void ReportCount(const std::string& what, uint64_t shown, std::optional<uint64_t> limit,
                 Report* report) {
  Json json{{"type", "end"}, {what, shown}, {"problems", report->problems()}};
  if (shown == limit) json["limited"] = true;
  report->Print(
      fmt::format("{} {}{}", shown, what, shown == limit ? " shown, as --limit says" : ""), json);
}

}  // namespace raftkv::tools::dump
