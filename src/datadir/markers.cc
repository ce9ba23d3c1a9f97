#include "datadir/markers.h"

#include <algorithm>
#include <array>
#include <sstream>

#include "common/formats/hex.h"

namespace raftkv::datadir {
namespace {

using raftkvpb::RecoverRequest;
using Marker = std::pair<const char*, std::optional<std::string>>;

constexpr char kMemberMarker[] = "member";
// 0.5.0 skips a line that begins with this, so it carries what that version has no words for.
constexpr std::string_view kMore = "more ";

std::optional<std::string> TextIf(bool exists, std::string text) {
  return exists ? std::optional(std::move(text)) : std::nullopt;
}

std::string MoreLine(const google::protobuf::Message& message) {
  return std::string(kMore) + Hex(message.SerializeAsString()) + "\n";
}

void ReadMoreLine(const std::string& text, google::protobuf::Message* message) {
  const size_t at = text.find(kMore);
  if (at == std::string::npos) return;
  std::string digits;
  std::istringstream(text.substr(at + kMore.size())) >> digits;
  (void)message->ParseFromString(FromHex(digits).value_or(""));
}

std::string RecoveryWords(const RecoverRequest& request) {
  return std::string(request.keeps_revisions() ? "keep-revisions\n" : "") +
         (request.ignores_better_survivors() ? "here\n" : "") +
         (request.is_takeover() ? "take-over\n" : "") + MoreLine(request);
}

std::optional<std::string> RollbackWords(const StartRecord& record) {
  if (record.has_replacement()) {
    const StartRecord::Replacement& replacement = record.replacement();
    return "replace " + std::to_string(replacement.history()) + " " +
           std::to_string(replacement.last()) + "\n" + MoreLine(replacement);
  }
  return TextIf(record.has_about_backup(), record.about_backup().kind() == RecoverRequest::KEEP_DATA
                                               ? "accept\n"
                                               : "reject\n");
}

// An update is not atomic in this form, so the order matters: what keeps a member from serving comes
// first, and the request that has led to a change is removed after it.
std::array<Marker, 16> MarkersOf(const StartRecord& record) {
  std::string urls;
  for (const std::string& url : record.known_urls()) urls += url + "\n";
  StartRecord rivals;
  *rivals.mutable_rivals() = record.rivals();
  const StartRecord::Restore& restore = record.restore();
  return {{
      {kMemberMarker, TextIf(record.has_name(), record.name() + "\n")},
      {"given-id", TextIf(!urls.empty(), urls)},
      {"removed", TextIf(record.has_removal(), record.removal() + "\n")},
      {"sound", TextIf(record.is_sound(), "\n")},
      {"damaged", TextIf(record.has_damage(), record.damage() + "\n")},
      {"contradicted", TextIf(record.is_contradicted(), "\n")},
      {"rivals", TextIf(!record.rivals().empty(), MoreLine(rivals))},
      {"forced", TextIf(record.was_forced(), "\n")},
      {"restored",
       TextIf(record.has_restore(), std::to_string(restore.history()) + " " +
                                        std::to_string(restore.time_ms()) +
                                        (restore.has_replaced_data() ? " 1\n" : " 0\n"))},
      {"acknowledged",
       TextIf(record.acknowledged() != 0, std::to_string(record.acknowledged()) + "\n")},
      {"rollback", RollbackWords(record)},
      {"recover-request", TextIf(record.has_go_on_alone(), RecoveryWords(record.go_on_alone()))},
      {"recover-answer", std::nullopt},
      {"take-over-request", std::nullopt},
      {"backed-up", TextIf(!record.seen_series().empty(), record.seen_series())},
      {"history", TextIf(!record.member_note().empty(), record.member_note())},
  }};
}

void ReadRollback(const std::string& text, StartRecord* record) {
  std::string word;
  uint64_t history = 0, last = 0;
  std::istringstream(text) >> word >> history >> last;
  if (word == "accept") record->mutable_about_backup()->set_kind(RecoverRequest::KEEP_DATA);
  if (word == "reject") record->mutable_about_backup()->set_kind(RecoverRequest::RESTORE);
  if (word != "replace") return;
  ReadMoreLine(text, record->mutable_replacement());
  record->mutable_replacement()->set_history(history);
  record->mutable_replacement()->set_last(last);
}

std::string WithoutLineEnd(const std::string& text) { return text.substr(0, text.find('\n')); }

}  // namespace

bool HasMarkers(const std::string& data_dir, rocksdb::Env* env) {
  return std::ranges::any_of(MarkersOf({}), [&](const Marker& marker) {
    return ReadSmallFile(data_dir, marker.first, env).has_value();
  });
}

bool HasMemberMarker(const std::string& data_dir, rocksdb::Env* env) {
  return ReadSmallFile(data_dir, kMemberMarker, env).has_value();
}

StartRecord ReadMarkers(const std::string& data_dir, rocksdb::Env* env) {
  const auto read = [&](const char* name) { return ReadSmallFile(data_dir, name, env); };
  StartRecord record;
  ReadMoreLine(read("rivals").value_or(""), &record);
  if (const auto text = read(kMemberMarker)) record.set_name(WithoutLineEnd(*text));
  if (const auto text = read("removed")) record.set_removal(WithoutLineEnd(*text));
  if (const auto text = read("damaged")) record.set_damage(WithoutLineEnd(*text));
  std::istringstream urls(read("given-id").value_or(""));
  for (std::string url; urls >> url;) record.add_known_urls(url);
  record.set_is_sound(read("sound").has_value());
  record.set_was_forced(read("forced").has_value());
  record.set_is_contradicted(read("contradicted").has_value());
  record.set_member_note(read("history").value_or(""));
  record.set_seen_series(read("backed-up").value_or(""));
  ReadRollback(read("rollback").value_or(""), &record);
  if (const auto text = read("recover-request")) {
    RecoverRequest& request = *record.mutable_go_on_alone();
    ReadMoreLine(*text, &request);
    request.set_kind(RecoverRequest::GO_ON_ALONE);
    request.set_keeps_revisions(text->contains("keep-revisions\n"));
    request.set_ignores_better_survivors(text->contains("here\n"));
    request.set_is_takeover(text->contains("take-over\n"));
  }
  uint64_t history = 0;
  if (const auto text = read("restored")) {
    int64_t time_ms = 0;
    bool has_replaced_data = false;
    std::istringstream(*text) >> history >> time_ms >> has_replaced_data;
    record.mutable_restore()->set_history(history);
    record.mutable_restore()->set_time_ms(time_ms);
    record.mutable_restore()->set_has_replaced_data(has_replaced_data);
  }
  if (std::istringstream(read("acknowledged").value_or("")) >> history)
    record.set_acknowledged(history);
  return record;
}

Status WriteMarkers(const std::string& data_dir, const StartRecord& record, rocksdb::Env* env) {
  for (const auto& [name, text] : MarkersOf(record)) {
    RAFTKV_RETURN_IF_ERROR(text ? WriteSmallFile(data_dir, name, *text, env)
                                : RemoveSmallFile(data_dir, name, env));
  }
  return Status::Ok();
}

// The marker `member` goes first, which makes the record count.
Status RemoveMarkers(const std::string& data_dir, rocksdb::Env* env) {
  for (const Marker& marker : MarkersOf({})) {
    // etcd has a folder of one of these names.
    if (ReadSmallFile(data_dir, marker.first, env))
      RAFTKV_RETURN_IF_ERROR(RemoveSmallFile(data_dir, marker.first, env));
  }
  return Status::Ok();
}

}  // namespace raftkv::datadir
