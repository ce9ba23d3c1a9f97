#include "backup/format.h"

#include <absl/time/time.h>
#include <fmt/core.h>

#include <charconv>
#include <memory>
#include <utility>

#include "common/coding.h"
#include "common/membership_codec.h"
#include "store/records/command.h"
#include "store/snapshot/sha256.h"

namespace raftkv::backup {
namespace {

constexpr std::string_view kChangesMagic = "RAFTKVCH";
constexpr std::string_view kLatestMagic = "RAFTKVLT";
constexpr std::string_view kLabelMagic = "RAFTKVHI";
constexpr char kVersion = 1;
constexpr char kSeriesTimeFormat[] = "%E4Y%m%dT%H%M%SZ";

// Takes a number and the character after it off the front of a name.
uint64_t TakeNumber(std::string_view* name, int base = 10) {
  uint64_t number = 0;
  const char* const end =
      std::from_chars(name->data(), name->data() + name->size(), number, base).ptr;
  name->remove_prefix(std::min(name->size(), static_cast<size_t>(end - name->data()) + 1));
  return number;
}

std::string BeginFile(std::string_view magic) { return std::string(magic) + kVersion; }

void SealFile(std::string* file) { *file += store::Sha256().Digest(*file); }

// Checks a file, and returns what lies between its version and its digest.
StatusOr<std::string_view> OpenFile(std::string_view magic, std::string_view file) {
  const size_t head = magic.size() + 1;
  const size_t end = file.size() - store::kSha256Bytes;
  if (file.size() < head + store::kSha256Bytes || !file.starts_with(magic) ||
      store::Sha256().Digest(file.substr(0, end)) != file.substr(end)) {
    return Status(Code::kCorruption, "it is cut off or altered: its checksum is wrong");
  }
  if (file[magic.size()] != kVersion) {
    return Status(Code::kFailedPrecondition, "a newer version of raftkv wrote it; use that one");
  }
  return file.substr(head, end - head);
}

Status Malformed() { return {Code::kCorruption, "it is malformed"}; }

bool ConsumeCalendar(std::string_view* in, store::Calendar* calendar) {
  std::string_view bytes;
  if (!ConsumeLengthPrefixed(in, &bytes)) return false;
  std::optional<store::Calendar> decoded = store::Calendar::Decode(bytes);
  if (!decoded || decoded->empty()) return false;
  *calendar = *std::move(decoded);
  return true;
}

void AppendTexts(std::string* out, const std::set<std::string>& texts) {
  AppendVarint(out, texts.size());
  for (const std::string& text : texts) AppendLengthPrefixed(out, text);
}

bool ConsumeTexts(std::string_view* in, std::set<std::string>* texts) {
  uint64_t count = 0;
  if (!ConsumeVarint(in, &count)) return false;
  for (std::string_view text; count > 0; --count) {
    if (!ConsumeLengthPrefixed(in, &text)) return false;
    texts->emplace(text);
  }
  return true;
}

// Applying an entry that can't be decoded would end the process.
Status CheckApplicable(const Entry& entry) {
  const bool is_known =
      entry.kind == EntryKind::kNoop ||
      (entry.kind == EntryKind::kCommand && store::DecodeCommand(entry.bytes()).ok()) ||
      (entry.kind == EntryKind::kConfig && DecodeMembership(entry.bytes()).ok());
  if (is_known) return Status::Ok();
  return {Code::kFailedPrecondition, "it holds a change that only a newer version of raftkv knows"};
}

}  // namespace

std::string NameSeries(const SeriesName& name, uint32_t random) {
  const absl::Time began = absl::FromUnixMillis(name.began_ms);
  return fmt::format("{:016x}-{}-{:08x}", name.cluster.value(),
                     absl::FormatTime(kSeriesTimeFormat, began, absl::UTCTimeZone()), random);
}

std::optional<SeriesName> ParseSeriesName(std::string_view name) {
  std::string_view rest = name;
  const ClusterId cluster(TakeNumber(&rest, 16));
  const size_t dash = rest.find('-');
  absl::Time began;
  if (dash == std::string_view::npos ||
      !absl::ParseTime(kSeriesTimeFormat, std::string(rest.substr(0, dash)), &began, nullptr)) {
    return std::nullopt;
  }
  rest.remove_prefix(dash + 1);
  const SeriesName parsed{cluster, absl::ToUnixMillis(began)};
  if (NameSeries(parsed, static_cast<uint32_t>(TakeNumber(&rest, 16))) != name) return std::nullopt;
  return parsed;
}

std::string FullCopy::Name() const {
  return fmt::format("{:020}-{}-{}-{}.snap", position.index.value(), position.term.value(),
                     revision, clock_ms);
}

std::optional<FullCopy> FullCopy::Parse(std::string_view name) {
  std::string_view rest = name;
  FullCopy copy;
  copy.position.index = Index(TakeNumber(&rest));
  copy.position.term = Term(TakeNumber(&rest));
  copy.revision = static_cast<int64_t>(TakeNumber(&rest));
  copy.clock_ms = TakeNumber(&rest);
  return copy.Name() == name ? std::optional(copy) : std::nullopt;
}

std::string ChangesFile::Name() const {
  return fmt::format("{:020}-{:020}", last.value(), first.value());
}

std::optional<ChangesFile> ChangesFile::Parse(std::string_view name) {
  std::string_view rest = name;
  ChangesFile file;
  file.last = Index(TakeNumber(&rest));
  file.first = Index(TakeNumber(&rest));
  const bool is_valid = file.Name() == name && !file.first.none() && file.first <= file.last;
  return is_valid ? std::optional(file) : std::nullopt;
}

std::string EncodeChanges(const Changes& changes) {
  uint64_t bytes = 0;
  for (const Entry& entry : changes.entries) bytes += EntryBytes(entry);
  std::string file = BeginFile(kChangesMagic);
  AppendLengthPrefixed(&file, changes.calendar.Encode());
  file.reserve(file.size() + bytes + 64);
  AppendVarint(&file, changes.entries.front().index.value());
  for (const Entry& entry : changes.entries) {
    AppendVarint(&file, entry.term.value());
    file.push_back(static_cast<char>(entry.kind));
    AppendLengthPrefixed(&file, entry.bytes());
  }
  SealFile(&file);
  return file;
}

StatusOr<Changes> DecodeChanges(const ChangesFile& file, std::string_view bytes) {
  RAFTKV_ASSIGN_OR_RETURN(std::string_view in, OpenFile(kChangesMagic, bytes));
  Changes changes;
  uint64_t index = 0;
  if (!ConsumeCalendar(&in, &changes.calendar) || !ConsumeVarint(&in, &index)) return Malformed();
  for (uint64_t before = 0; !in.empty(); ++index) {
    uint64_t term = 0;
    uint8_t kind = 0;
    std::string_view payload;
    if (!ConsumeVarint(&in, &term) || !ConsumeByte(&in, &kind) ||
        !ConsumeLengthPrefixed(&in, &payload) || term < std::exchange(before, term)) {
      return Malformed();
    }
    changes.entries.push_back({Index(index), Term(term), static_cast<EntryKind>(kind),
                               std::make_shared<const std::string>(payload)});
    RAFTKV_RETURN_IF_ERROR(CheckApplicable(changes.entries.back()));
  }
  if (changes.entries.empty() || changes.entries.back().kind != EntryKind::kCommand) {
    return Malformed();
  }
  if (changes.entries.front().index != file.first || changes.entries.back().index != file.last) {
    return Status(Code::kCorruption, "it holds other entries than its name says");
  }
  return changes;
}

std::string EncodeLatest(const Latest& latest) {
  std::string file = BeginFile(kLatestMagic);
  AppendLengthPrefixed(&file, latest.calendar.Encode());
  AppendVarint(&file, latest.last_file.first.value());
  AppendVarint(&file, latest.last_file.last.value());
  AppendLengthPrefixed(&file, latest.newest_copy);
  AppendVarint(&file, static_cast<uint64_t>(latest.revision));
  AppendVarint(&file, latest.clock_ms);
  SealFile(&file);
  return file;
}

StatusOr<Latest> DecodeLatest(std::string_view bytes) {
  RAFTKV_ASSIGN_OR_RETURN(std::string_view in, OpenFile(kLatestMagic, bytes));
  Latest latest;
  uint64_t first = 0;
  uint64_t last = 0;
  std::string_view copy;
  uint64_t revision = 0;
  if (!ConsumeCalendar(&in, &latest.calendar) || !ConsumeVarint(&in, &first) ||
      !ConsumeVarint(&in, &last) || !ConsumeLengthPrefixed(&in, &copy) ||
      !ConsumeVarint(&in, &revision) || !ConsumeVarint(&in, &latest.clock_ms) || !in.empty()) {
    return Malformed();
  }
  latest.last_file = {Index(first), Index(last)};
  latest.newest_copy = copy;
  latest.revision = static_cast<int64_t>(revision);
  return latest;
}

std::set<std::string> PeerUrlsOf(const Membership& membership) {
  std::set<std::string> urls;
  for (const auto& [id, info] : membership.info)
    urls.insert(info.peer_urls.begin(), info.peer_urls.end());
  return urls;
}

std::string EncodeLabel(const Label& label) {
  std::string file = BeginFile(kLabelMagic);
  AppendLengthPrefixed(&file, EncodeClusterHistory(label.history));
  AppendTexts(&file, label.peer_urls);
  AppendTexts(&file, label.diverged_from);
  SealFile(&file);
  return file;
}

StatusOr<Label> DecodeLabel(std::string_view bytes) {
  RAFTKV_ASSIGN_OR_RETURN(std::string_view in, OpenFile(kLabelMagic, bytes));
  Label label;
  std::string_view history;
  if (!ConsumeLengthPrefixed(&in, &history) || !ConsumeTexts(&in, &label.peer_urls) ||
      !ConsumeTexts(&in, &label.diverged_from)) {
    return Malformed();
  }
  RAFTKV_ASSIGN_OR_RETURN(label.history, DecodeClusterHistory(history));
  // Later versions may append fields.
  return label;
}

}  // namespace raftkv::backup
