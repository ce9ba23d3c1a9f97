#include "tools/dump/commands/usage_picture.h"

#include <algorithm>
#include <cstdint>
#include <iterator>

#include <absl/strings/str_replace.h>
#include <fmt/core.h>

#include "common/formats/terminal.h"
#include "common/utf8.h"
#include "tools/support/text.h"
#include "tools/support/usage_text.h"

namespace raftkv::tools::dump {
namespace {

constexpr double kChartLeft = 20;
constexpr double kChartWidth = 1160;
constexpr double kChartRow = 42;
constexpr double kLetterWidth = 7.3;
constexpr const char* kHues[] = {"#a6c8ea", "#f6c28b", "#a9d8a4", "#e8a9b4",
                                 "#c9b6e4", "#9ed9d3", "#e6d98c", "#d3b8a3"};

std::string XmlText(const std::string& text) {
  return absl::StrReplaceAll(text, {{"<", "&#60;"}, {">", "&#62;"}, {"&", "&#38;"}});
}

// Cuts UTF-8 between two letters.
std::string FitInto(const std::string& text, double width) {
  auto letters = static_cast<int>((width - 8) / kLetterWidth);
  if (letters < 3) return "";
  size_t cut = 0;
  for (size_t at = 0; at < text.size(); ++at) {
    if ((static_cast<uint8_t>(text[at]) & 0xC0) == 0x80) continue;
    if (--letters == 0) cut = at;
    if (letters < 0) return text.substr(0, cut) + "…";
  }
  return text;
}

size_t DepthOf(const PrefixUsage& node) {
  size_t depth = 0;
  for (const PrefixUsage& part : node.parts) depth = std::max(depth, DepthOf(part));
  return depth + 1;
}

class UsageChart {
 public:
  UsageChart(bool shows_writes, const PrefixUsage& all)
      : shows_writes_(shows_writes), total_(static_cast<double>(Amount(all))) {}

  // `skipped` is how much of the prefix the row above shows.
  void Draw(const PrefixUsage& node, size_t skipped, double x, double y, const char* hue,
            std::string* svg) const {
    if (Amount(node) == 0) return;
    const double share = static_cast<double>(Amount(node)) / total_;
    const double width = share * kChartWidth;
    if (width < 1) return;
    const std::string amount = fmt::format(
        "{}, {:.0f}%",
        shows_writes_ ? std::to_string(Amount(node)) + " writes" : HumanBytes(Amount(node)),
        100 * share);
    const std::string label =
        node.prefix.empty() ? "all keys" : KeyLabel(node.prefix.substr(skipped));
    *svg += fmt::format(
        R"(<g><title>{}: {}</title><rect x="{:.1f}" y="{}" width="{:.1f}" height="{}" fill="{}" )"
        R"(stroke="#fff"/><text x="{:.1f}" y="{}">{}</text><text x="{:.1f}" y="{}" )"
        R"(opacity=".7">{}</text></g>)"
        "\n",
        XmlText(KeyLabel(node.prefix)), amount, x, y, width, kChartRow,
        hue != nullptr ? hue : "#dde3ea", x + 4, y + 17, XmlText(FitInto(label, width)), x + 4,
        y + 33, FitInto(amount, width));
    // Colours begin where the keys first part ways, and are the same in both charts.
    size_t next_hue = 0;
    for (const PrefixUsage& part : node.parts) {
      const bool inherits = hue != nullptr || node.parts.size() == 1;
      const char* const own = inherits ? hue : kHues[next_hue++ % std::size(kHues)];
      Draw(part, node.prefix.size(), x, y + kChartRow, own, svg);
      x += static_cast<double>(Amount(part)) / total_ * kChartWidth;
    }
  }

 private:
  uint64_t Amount(const PrefixUsage& node) const {
    return shows_writes_ ? node.usage.writes : node.usage.bytes();
  }

  const bool shows_writes_;
  const double total_;
};

}  // namespace

std::string UsagePicture(const PrefixUsage& all, const std::string& title) {
  const double chart_height = static_cast<double>(DepthOf(all)) * kChartRow + 50;
  std::string svg = fmt::format(
      R"(<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 1200 {}" font-family="monospace" )"
      R"(font-size="12" fill="#1d2733"><rect width="100%" height="100%" fill="#fff"/>)"
      R"(<text x="{}" y="28" font-size="16" font-weight="bold">{}</text>)"
      "\n",
      2 * chart_height + 60, kChartLeft, XmlText(KeyLabel(title)));
  double y = 66;
  for (const bool shows_writes : {false, true}) {
    svg += fmt::format(R"(<text x="{}" y="{}" font-size="14">{}</text>)", kChartLeft, y,
                       shows_writes ? "Writes since the last compaction" : "Space, with history");
    UsageChart(shows_writes, all).Draw(all, 0, kChartLeft, y + 10, nullptr, &svg);
    y += chart_height;
  }
  return svg + "</svg>\n";
}

}  // namespace raftkv::tools::dump
