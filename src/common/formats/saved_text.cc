#include "common/formats/saved_text.h"

#include <absl/strings/str_replace.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <iterator>
#include <string_view>
#include <utility>

namespace raftkv {
namespace {

constexpr std::string_view kUtf8Mark = "\xef\xbb\xbf";

bool IsUtf16(std::string_view text) {
  return text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff");
}

// Half a character leaves invalid UTF-8, so that the damage stays visible.
std::string FromUtf16(const std::string& text) {
  const size_t high = text.front() == '\xfe' ? 0 : 1;
  std::u16string units;
  for (size_t at = 2; at + 2 <= text.size(); at += 2) {
    units += static_cast<char16_t>(static_cast<uint8_t>(text[at + high]) << 8 |
                                   static_cast<uint8_t>(text[at + 1 - high]));
  }
  try {
    // This is the standard library's only converter that is not deprecated. iconv would need
    // glibc's modules at run time.
    return std::filesystem::path(units).string() + (text.size() % 2 == 0 ? "" : "\xff");
  } catch (const std::filesystem::filesystem_error&) {
    return text;
  }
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
