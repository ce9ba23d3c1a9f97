#include "tools/support/usage_text.h"

#include <fmt/core.h>

#include <cmath>

#include "common/formats/terminal.h"
#include "common/utf8.h"
#include "tools/support/text.h"

namespace raftkv::tools {
namespace {

std::string ShareBar(uint64_t part, uint64_t whole) {
  constexpr size_t kCells = 10;
  const double share = whole == 0 ? 0 : static_cast<double>(part) / static_cast<double>(whole);
  const auto filled = static_cast<size_t>(std::lround(share * kCells));
  return fmt::format("{}{} {:3.0f}%", std::string(filled, '#'), std::string(kCells - filled, '.'),
                     100 * share);
}

std::string UsageLine(const Usage& usage, const Usage& all, size_t level,
                      const std::string& label) {
  return fmt::format("\n{:>7} {} {:>7} {:>9} {:>9} {}  {}{}", HumanBytes(usage.bytes()),
                     ShareBar(usage.bytes(), all.bytes()), HumanBytes(usage.history_bytes),
                     usage.keys, usage.writes, ShareBar(usage.writes, all.writes),
                     std::string(2 * level, ' '), label);
}

// Only prefixes with a percent of the space or of the writes are divided, to keep the table short.
void AppendUsage(const PrefixUsage& node, const Usage& all, size_t level, std::string* text) {
  *text +=
      UsageLine(node.usage, all, level, node.prefix.empty() ? "all keys" : KeyLabel(node.prefix));
  const bool matters = 100 * node.usage.bytes() >= all.bytes() ||
                       (node.usage.writes > 0 && 100 * node.usage.writes >= all.writes);
  if (!matters) return;
  Usage shown;
  for (const PrefixUsage& part : node.parts) {
    AppendUsage(part, all, level + 1, text);
    shown.Add(part.usage);
  }
  const Usage& whole = node.usage;
  const Usage rest{whole.keys - shown.keys, whole.live_bytes - shown.live_bytes,
                   whole.history_bytes - shown.history_bytes, whole.writes - shown.writes};
  if (shown.bytes() > 0 && rest.bytes() > 0) *text += UsageLine(rest, all, level + 1, "(the rest)");
}

}  // namespace

std::string KeyLabel(const std::string& key) {
  const bool is_plain =
      IsUtf8(key) && EscapeControls(key) == key && key.find_first_of("\n\t\r") == std::string::npos;
  return is_plain ? key : EscapeText(key);
}

std::string UsageTable(const PrefixUsage& all) {
  std::string text = fmt::format("{:>7} {:15} {:>7} {:>9} {:>9} {:15}  PREFIX", "SPACE", "",
                                 "HISTORY", "KEYS", "WRITES", "");
  AppendUsage(all, all.usage, 0, &text);
  return text;
}

}  // namespace raftkv::tools
