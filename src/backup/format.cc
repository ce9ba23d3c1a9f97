#include "backup/format.h"

#include <absl/time/time.h>
#include <fmt/core.h>

#include <charconv>
#include <memory>
#include <utility>

#include "common/check.h"
#include "common/coding.h"
#include "common/membership_codec.h"
#include "store/records/command.h"
#include "store/snapshot/sha256.h"
#include "store/snapshot/zstd_stream.h"

namespace raftkv::backup {
namespace {

constexpr std::string_view kChangesMagic = "RAFTKVCH";
constexpr std::string_view kLatestMagic = "RAFTKVLT";
constexpr std::string_view kMarkMagic = "RAFTKVMK";
constexpr char kPlainVersion = 1;
constexpr char kCompressedVersion = 2;
constexpr char kSeriesTimeFormat[] = "%E4Y%m%dT%H%M%SZ";

// Takes a number and the character after it off the front of a name.
uint64_t TakeNumber(std::string_view* name, int base = 10) {
  uint64_t number = 0;
  const char* const end =
      std::from_chars(name->data(), name->data() + name->size(), number, base).ptr;
  name->remove_prefix(std::min(name->size(), static_cast<size_t>(end - name->data()) + 1));
  return number;
}

std::string SealFile(std::string_view magic, std::string_view body, bool is_compressed) {
  std::string file = std::string(magic) + (is_compressed ? kCompressedVersion : kPlainVersion);
  file.reserve(file.size() + body.size() + body.size() / 128 + 128);
  const auto append = [&file](std::string_view piece) {
    file += piece;
    return Status::Ok();
  };
  const Status written = is_compressed ? store::ZstdWriter(append).Finish(body) : append(body);
  RAFTKV_CHECK(written.ok(), "there is no memory for zstd");
  file += store::Sha256().Digest(file);
  return file;
}

Status Malformed() { return {Code::kCorruption, "it is malformed"}; }

// Checks a file, and returns its body.
StatusOr<std::string> UnsealFile(std::string_view magic, std::string_view file, size_t bytes_max) {
  const size_t head = magic.size() + 1;
  const size_t end = file.size() - store::kSha256Bytes;
  if (file.size() < head + store::kSha256Bytes || !file.starts_with(magic) ||
      store::Sha256().Digest(file.substr(0, end)) != file.substr(end)) {
    return Status(Code::kCorruption, "it is cut off or altered: its checksum is wrong");
  }
  const std::string_view stored = file.substr(head, end - head);
  if (file[magic.size()] == kPlainVersion) return std::string(stored);
  if (file[magic.size()] != kCompressedVersion) {
    return Status(Code::kFailedPrecondition, "a newer version of raftkv wrote it; use that one");
  }
  std::string body;
  store::ZstdReader zstd;
  RAFTKV_RETURN_IF_ERROR(zstd.Add(stored, [&](std::string_view piece) {
    body += piece;
    return body.size() <= bytes_max ? Status::Ok() : Malformed();
  }));
  if (!zstd.is_at_end()) return Malformed();
  return body;
}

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

bool ConsumeSigned(std::string_view* in, int64_t* number) {
  uint64_t bits = 0;
  const bool is_valid = ConsumeVarint(in, &bits);
  *number = static_cast<int64_t>(bits);
  return is_valid;
}

// Reads the fields that format 1 has too.
bool ConsumeLatest(std::string_view* in, Latest* latest) {
  uint64_t first = 0;
  uint64_t last = 0;
  std::string_view copy;
  const bool is_valid = ConsumeCalendar(in, &latest->calendar) && ConsumeVarint(in, &first) &&
                        ConsumeVarint(in, &last) && ConsumeLengthPrefixed(in, &copy) &&
                        ConsumeSigned(in, &latest->revision) &&
                        ConsumeVarint(in, &latest->clock_ms);
  latest->last_file = {Index(first), Index(last)};
  latest->newest_copy = copy;
  return is_valid;
}

void AppendOwnership(std::string* out, const Label& label) {
  AppendTexts(out, label.owner);
  AppendTexts(out, label.inherited);
  AppendVarint(out, label.known.size());
  for (const auto& [series, number] : label.known) {
    AppendLengthPrefixed(out, series);
    AppendVarint(out, number);
  }
  AppendLengthPrefixed(out, label.lineage.Encode());
  AppendVarint(out, label.retention_ms);
  out->push_back(static_cast<char>(label.is_accepted));
}

bool ConsumeOwnership(std::string_view* in, Label* label) {
  uint64_t count = 0;
  std::string_view bytes;
  if (!ConsumeTexts(in, &label->owner) || !ConsumeTexts(in, &label->inherited) ||
      !ConsumeVarint(in, &count))
    return false;
  for (; count > 0; --count) {
    if (!ConsumeLengthPrefixed(in, &bytes) || !ConsumeVarint(in, &label->known[std::string(bytes)]))
      return false;
  }
  if (!ConsumeLengthPrefixed(in, &bytes)) return false;
  const std::optional<raft::Lineage> lineage = raft::Lineage::Decode(bytes);
  label->lineage = lineage.value_or(raft::Lineage());
  uint8_t is_accepted = 0;
  if (!lineage || !ConsumeVarint(in, &label->retention_ms) || !ConsumeByte(in, &is_accepted))
    return false;
  label->is_accepted = is_accepted != 0;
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

std::string MarkName::Name() const {
  return fmt::format("{:016x}-{:016x}-{:016x}", ~index.value(), ~number,
                     ~static_cast<uint64_t>(time_ms));
}

std::optional<MarkName> MarkName::Parse(std::string_view name) {
  std::string_view rest = name;
  MarkName mark;
  mark.index = Index(~TakeNumber(&rest, 16));
  mark.number = ~TakeNumber(&rest, 16);
  mark.time_ms = static_cast<int64_t>(~TakeNumber(&rest, 16));
  return mark.Name() == name ? std::optional(mark) : std::nullopt;
}

uint64_t Changes::bytes() const {
  uint64_t sum = 0;
  for (const Entry& entry : entries) sum += EntryBytes(entry);
  return sum;
}

std::string EncodeChanges(const Changes& changes) {
  std::string body;
  AppendLengthPrefixed(&body, changes.calendar.Encode());
  body.reserve(body.size() + changes.bytes() + 16);
  AppendVarint(&body, changes.entries.front().index.value());
  for (const Entry& entry : changes.entries) {
    AppendVarint(&body, entry.term.value());
    body.push_back(static_cast<char>(entry.kind));
    AppendLengthPrefixed(&body, entry.bytes());
  }
  return SealFile(kChangesMagic, body, /*is_compressed=*/true);
}

StatusOr<Changes> DecodeChanges(const ChangesFile& file, std::string_view bytes) {
  RAFTKV_ASSIGN_OR_RETURN(const std::string body,
                          UnsealFile(kChangesMagic, bytes, kChangesFileBytesMax));
  std::string_view in = body;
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

StatusOr<Latest> DecodeLatest(std::string_view bytes) {
  RAFTKV_ASSIGN_OR_RETURN(const std::string body, UnsealFile(kLatestMagic, bytes, kMarkBytesMax));
  std::string_view in = body;
  Latest latest;
  if (!ConsumeLatest(&in, &latest) || !in.empty()) return Malformed();
  return latest;
}

std::set<std::string> Label::MemberUrls() const {
  std::set<std::string> urls = peer_urls;
  for (const std::string& url : removed_urls) urls.erase(url);
  return urls;
}

std::set<std::string> PeerUrlsOf(const Membership& membership) {
  std::set<std::string> urls;
  for (const auto& [id, info] : membership.info)
    urls.insert(info.peer_urls.begin(), info.peer_urls.end());
  return urls;
}

std::string EncodeMark(const Mark& mark) {
  std::string body;
  AppendLengthPrefixed(&body, mark.latest.calendar.Encode());
  AppendVarint(&body, mark.latest.last_file.first.value());
  AppendVarint(&body, mark.latest.last_file.last.value());
  AppendLengthPrefixed(&body, mark.latest.newest_copy);
  AppendVarint(&body, static_cast<uint64_t>(mark.latest.revision));
  AppendVarint(&body, mark.latest.clock_ms);
  AppendVarint(&body, mark.latest.copy_bytes);
  AppendVarint(&body, static_cast<uint64_t>(mark.latest.read_back_ms));
  AppendVarint(&body, mark.latest.quiet_ms);
  AppendLengthPrefixed(&body, EncodeClusterHistory(mark.label.history));
  AppendTexts(&body, mark.label.peer_urls);
  AppendTexts(&body, mark.label.diverged_from);
  AppendLengthPrefixed(&body, mark.label.key_id.value_or(""));
  AppendVarint(&body, static_cast<uint64_t>(mark.label.lost_ms));
  AppendOwnership(&body, mark.label);
  AppendTexts(&body, mark.label.removed_urls);
  return SealFile(kMarkMagic, body, /*is_compressed=*/false);
}

StatusOr<Mark> DecodeMark(std::string_view bytes) {
  RAFTKV_ASSIGN_OR_RETURN(const std::string body, UnsealFile(kMarkMagic, bytes, kMarkBytesMax));
  std::string_view in = body;
  Mark mark;
  std::string_view history;
  std::string_view key_id;
  if (!ConsumeLatest(&in, &mark.latest) || !ConsumeVarint(&in, &mark.latest.copy_bytes) ||
      !ConsumeSigned(&in, &mark.latest.read_back_ms) ||
      !ConsumeVarint(&in, &mark.latest.quiet_ms) || !ConsumeLengthPrefixed(&in, &history) ||
      !ConsumeTexts(&in, &mark.label.peer_urls) || !ConsumeTexts(&in, &mark.label.diverged_from) ||
      !ConsumeLengthPrefixed(&in, &key_id) || !ConsumeSigned(&in, &mark.label.lost_ms)) {
    return Malformed();
  }
  RAFTKV_ASSIGN_OR_RETURN(mark.label.history, DecodeClusterHistory(history));
  mark.label.key_id = key_id;
  if (!in.empty() && !ConsumeOwnership(&in, &mark.label)) return Malformed();
  if (!in.empty() && !ConsumeTexts(&in, &mark.label.removed_urls)) return Malformed();
  // Later versions may append fields.
  return mark;
}

}  // namespace raftkv::backup
