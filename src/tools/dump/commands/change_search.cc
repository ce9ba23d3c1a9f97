#include "tools/dump/commands/change_search.h"

#include <fmt/core.h>

#include <algorithm>

#include "common/formats/base64.h"
#include "common/formats/moment.h"
#include "tools/support/decode_flags.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

const char* VerbOf(const store::Change& change) {
  return change.version.tombstone ? "deleted" : change.version.version == 1 ? "created" : "changed";
}

// Returns what was written, or what was deleted. Returns null if that is not known.
const store::KeyVersion* ContentOf(const store::Change& change) {
  if (!change.version.tombstone) return &change.version;
  return change.replaced ? &*change.replaced : nullptr;
}

bool HasBothValues(const store::Change& change) {
  return !change.version.tombstone && change.replaced;
}

}  // namespace

Status ChangeSearch::Search(const store::KvStore& state) {
  const bool needs_values = query_.values || query_.decoder != nullptr || !query_.grep.empty();
  store::HistoryRequest request;
  request.from =
      std::max({reached_ + 1, state.compact_revision() + 1, query_.since.revision.value_or(0)});
  request.may_split_revision = true;
  request.wanted = [&](std::string_view key) {
    if (!query_.keys.empty() && !query_.keys.Contains(key)) return store::Wanted::kNothing;
    return needs_values ? store::Wanted::kChangeAndReplaced : store::Wanted::kChange;
  };
  RAFTKV_ASSIGN_OR_RETURN(const auto times, state.ReadTimes());
  if (first_ == 0) first_ = request.from;
  if (query_.since.time_ms && shown_ == 0) {
    const StatusOr<store::RevisionAtTime> before = times->At(*query_.since.time_ms - 1);
    if (before.ok()) first_ = std::max(first_, before->revision + 1);
  }
  while (!is_done() && request.from <= state.revision()) {
    RAFTKV_ASSIGN_OR_RETURN(const store::KvStore::History history, state.ReadHistory(request));
    RAFTKV_RETURN_IF_ERROR(Take(*history.changes, times.get()));
    request.from = history.changes->last + 1;
    request.from_sub = history.changes->next_sub;
  }
  if (is_done()) return Status::Ok();
  const int64_t last = query_.until.revision.value_or(INT64_MAX);
  reached_ = std::min(std::max(reached_, state.revision()), last);
  RAFTKV_ASSIGN_OR_RETURN(const int64_t time_ms, times->TimeOf(state.revision()));
  is_past_end_ = reached_ == last || time_ms > query_.until.time_ms.value_or(INT64_MAX);
  return Status::Ok();
}

Status ChangeSearch::Take(const store::Changes& changes, store::RevisionTimes* times) {
  const int64_t last = query_.until.revision.value_or(INT64_MAX);
  for (const store::Change& change : changes.list) {
    const int64_t revision = change.version.mod.main;
    RAFTKV_ASSIGN_OR_RETURN(const int64_t time_ms, times->TimeOf(revision));
    is_past_end_ = revision > last || time_ms > query_.until.time_ms.value_or(INT64_MAX);
    reached_ = is_past_end_ ? std::min(revision - 1, last) : revision;
    if (!is_past_end_ && Fits(change, time_ms)) {
      ++shown_;
      report_->Record([&] { return ChangeText(change, time_ms); },
                      [&] { return ChangeJson(change, time_ms); });
    }
    if (is_done()) break;
  }
  return Status::Ok();
}

bool ChangeSearch::Fits(const store::Change& change, int64_t time_ms) const {
  // A change without a time may be the one that is looked for.
  if (time_ms != 0 && time_ms < query_.since.time_ms.value_or(0)) return false;
  if (query_.deleted_only && !change.version.tombstone) return false;
  const auto has_text = [this](const store::KeyVersion& version) {
    return version.value.contains(query_.grep);
  };
  return has_text(change.version) || (change.replaced && has_text(*change.replaced));
}

std::string ChangeSearch::ChangeText(const store::Change& change, int64_t time_ms) const {
  std::string text = fmt::format("revision {}  {}  {} {}", change.version.mod.main,
                                 time_ms == 0 ? "time unknown" : FormatMoment(time_ms),
                                 VerbOf(change), QuoteText(change.version.key));
  const store::KeyVersion* const content = ContentOf(change);
  if (content == nullptr) return text;
  if (const decode::Decoder* const decoder = query_.decoder) {
    return text +
           IndentedBelow(HasBothValues(change)
                             ? decoder->Compare(change.replaced->value, content->value).Text()
                             : decoder->Decode(content->value, content->mod.main).Text());
  }
  if (query_.values) return text + " = " + QuoteText(content->value);
  return text + fmt::format(" ({} bytes)", content->value_bytes());
}

Json ChangeSearch::ChangeJson(const store::Change& change, int64_t time_ms) const {
  Json json{{"type", "change"},
            {"revision", change.version.mod.main},
            {"change", VerbOf(change)},
            {"key", ToBase64(change.version.key)}};
  if (time_ms != 0) json["time_ms"] = time_ms;
  const store::KeyVersion* const content = ContentOf(change);
  if (content == nullptr) return json;
  json["value_bytes"] = content->value_bytes();
  if (query_.values) json["value"] = ToBase64(content->value);
  if (query_.decoder == nullptr) return json;
  json["decoded"] = query_.decoder->Decode(content->value, content->mod.main).Json();
  if (HasBothValues(change)) {
    json["differences"] = query_.decoder->Compare(change.replaced->value, content->value).Json();
  }
  return json;
}

void ChangeSearch::End() const {
  Json json{{"type", "end"}, {"changes", shown_}, {"problems", report_->problems()}};
  if (first_ == 0 || first_ > reached_) {
    return report_->Print("0 changes: no revision of that time is stored here", json);
  }
  if (shown_ == query_.limit) json["limited"] = true;
  json["first_revision"] = first_;
  json["last_revision"] = reached_;
  report_->Print(fmt::format("{} changes found in revisions {} to {}{}", shown_, first_, reached_,
                             shown_ == query_.limit ? "; stopped by --limit" : ""),
                 json);
}

}  // namespace raftkv::tools::dump
