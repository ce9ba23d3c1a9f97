#include "tools/dump/verify/findings.h"

#include <initializer_list>

#include "common/formats/base64.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

constexpr char kProblem[] = "problem";
constexpr char kNote[] = "note";
constexpr char kCheck[] = "check";

Json ToJson(const std::string& type, const Finding& finding) {
  const Place& place = finding.place;
  Json json{{"type", type}, {"what", finding.what}, {"check", finding.check}};
  if (!place.file.empty()) json["file"] = place.file;
  if (place.offset) json["offset"] = *place.offset;
  if (!place.family.empty()) json["family"] = place.family;
  if (place.index) json["index"] = place.index->value();
  if (!place.key.empty()) json["key"] = ToBase64(place.key);
  if (place.revision) json["revision"] = RevisionText(*place.revision);
  if (!finding.means.empty()) json["means"] = finding.means;
  if (!finding.advice.empty()) json["do"] = finding.advice;
  return json;
}

std::string FieldText(const Json& record, const char* field) {
  return record.contains(field) ? record[field].get<std::string>() : "";
}

std::string PlaceText(const Json& record) {
  std::string text;
  for (const auto& [field, label] :
       std::initializer_list<std::pair<const char*, const char*>>{{"file", ""},
                                                                  {"offset", "offset "},
                                                                  {"family", "column family "},
                                                                  {"index", "index "},
                                                                  {"key", "key "},
                                                                  {"revision", "revision "}}) {
    if (!record.contains(field)) continue;
    std::string value = record[field].is_string() ? FieldText(record, field) : record[field].dump();
    if (field == std::string_view("key")) {
      value = "\"" + store::Printable(BytesOf(record[field])) + "\"";
    }
    text += (text.empty() ? "" : ", ") + std::string(label) + value;
  }
  return text;
}

std::string FindingText(const Json& record) {
  std::string text = FieldText(record, "check") + ": " + FieldText(record, "what");
  if (const std::string place = PlaceText(record); !place.empty()) text += "\n  where: " + place;
  if (record.contains("means")) text += "\n  means: " + FieldText(record, "means");
  if (record.contains("do")) text += "\n  do: " + FieldText(record, "do");
  return text;
}

std::string CheckText(const Json& record) {
  const auto problems = record["problems"].get<uint64_t>();
  std::string text = problems == 0 ? "ok" : "BAD, " + std::to_string(problems) + " problem(s)";
  text += ": " + FieldText(record, "check") + ": " + FieldText(record, "looked_at");
  if (record.contains("not_shown")) {
    text += "; " + record["not_shown"].dump() + " of the problems are not shown (--limit 0 does)";
  }
  return text;
}

}  // namespace

Place PlaceOfRecord(const std::string& key) {
  std::string user_key;
  store::Revision revision;
  if (!store::DecodeDataKey(key, &user_key, &revision).ok()) return {.key = key};
  return {.key = user_key, .revision = revision};
}

std::string RevisionText(store::Revision revision) {
  return std::to_string(revision.main) +
         (revision.sub == 0 ? "" : "." + std::to_string(revision.sub));
}

void Findings::Problem(const Finding& finding) {
  ++problems_;
  const uint64_t of_check = ++by_check_[finding.check];
  if (shown_max_ == 0 || of_check <= shown_max_) sink_(ToJson(kProblem, finding));
}

void Findings::Damage(std::string check, Place place, std::string what, std::string means) {
  Problem({std::move(check), std::move(place), std::move(what), std::move(means), kReplaceAdvice});
}

void Findings::Note(std::string check, Place place, std::string what, std::string means) {
  sink_(ToJson(kNote, {std::move(check), std::move(place), std::move(what), std::move(means), {}}));
}

void Findings::Done(const std::string& check, const std::string& looked_at) {
  const uint64_t problems = by_check_[check];
  Json json{{"type", kCheck}, {"check", check}, {"problems", problems}, {"looked_at", looked_at}};
  if (shown_max_ != 0 && problems > shown_max_) json["not_shown"] = problems - shown_max_;
  sink_(json);
}

void ShowFinding(const Json& record, Report* report) {
  const std::string type = FieldText(record, "type");
  if (type == kProblem) {
    Json fields = record;
    fields.erase("type");
    fields.erase("what");
    const bool text = report->output().format == Format::kText;
    report->Problem(text ? FindingText(record) : FieldText(record, "what"), fields);
    return;
  }
  report->CountHiddenProblems(record.value("not_shown", size_t{0}));
  report->Record([&] { return type == kNote ? "note: " + FindingText(record) : CheckText(record); },
                 [&] { return record; });
}

}  // namespace raftkv::tools::dump
