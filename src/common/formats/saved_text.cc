#include "common/formats/saved_text.h"

#include <absl/strings/str_replace.h>

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <string_view>
#include <utility>

namespace raftkv {
namespace {

constexpr std::string_view kUtf8Mark = "\xef\xbb\xbf";

bool IsUtf16(std::string_view text) {
  return text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff");
}

void AppendUtf8(uint32_t code, std::string* out) {
  constexpr uint32_t kLeads[] = {0x00, 0xc0, 0xe0, 0xf0};
  const int more = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
  *out += static_cast<char>(kLeads[more] | code >> 6 * more);
  for (int i = more - 1; i >= 0; --i) *out += static_cast<char>(0x80 | (code >> 6 * i & 0x3f));
}

// Half a character becomes invalid UTF-8, so that the damage stays visible.
std::string FromUtf16(std::string_view text) {
  const size_t high = text.front() == '\xfe' ? 0 : 1;
  const auto unit_at = [&](size_t at) -> uint32_t {
    return static_cast<uint8_t>(text[at + high]) << 8 | static_cast<uint8_t>(text[at + 1 - high]);
  };
  std::string out;
  for (size_t at = 2; at + 2 <= text.size(); at += 2) {
    uint32_t code = unit_at(at);
    if (code >> 10 == 0x36 && at + 4 <= text.size() && unit_at(at + 2) >> 10 == 0x37) {
      at += 2;
      code = 0x10000 + ((code & 0x3ff) << 10 | (unit_at(at) & 0x3ff));
    }
    AppendUtf8(code, &out);
  }
  if (text.size() % 2 != 0) out += '\xff';
  return out;
}

}  // namespace

std::string NormalizeText(std::string saved) {
  if (IsUtf16(saved)) saved = FromUtf16(saved);
  if (saved.starts_with(kUtf8Mark)) saved.erase(0, kUtf8Mark.size());
  if (!saved.contains('\n')) std::ranges::replace(saved, '\r', '\n');
  absl::StrReplaceAll({{"\r\n", "\n"}}, &saved);
  return saved;
}

bool LineReader::Next(std::string* line) {
  if (whole_.empty()) {
    if (!std::getline(*in_, *line)) return false;
    const bool is_first = !std::exchange(has_begun_, true);
    if (!is_first || !(in_->eof() || IsUtf16(*line))) {
      if (is_first && line->starts_with(kUtf8Mark)) line->erase(0, kUtf8Mark.size());
      if (line->ends_with('\r')) line->pop_back();
      return true;
    }
    if (!in_->eof()) line->append("\n").append(std::istreambuf_iterator<char>(*in_), {});
    in_->setstate(std::ios::eofbit);
    whole_ = NormalizeText(std::move(*line));
  }
  if (position_ >= whole_.size()) return false;
  const size_t end = std::min(whole_.find('\n', position_), whole_.size());
  line->assign(whole_, position_, end - position_);
  position_ = end + 1;
  return true;
}

}  // namespace raftkv
