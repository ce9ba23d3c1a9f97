#include "server/config/duration.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <iterator>
#include <string_view>
#include <utility>

namespace raftkv::server {

std::string DurationToMs(std::string& text) {
  static constexpr std::pair<std::string_view, double> kUnits[] = {
      {"ms", 1}, {"s", 1000}, {"m", 60'000}, {"h", 3'600'000}};
  double total = 0;
  for (std::string_view rest = text; !rest.empty() || total == 0;) {
    double number = 0;
    const auto [end, error] = std::from_chars(rest.data(), rest.data() + rest.size(), number);
    const std::string_view after(end, static_cast<size_t>(rest.data() + rest.size() - end));
    const auto unit = std::ranges::find_if(
        kUnits, [after](const auto& each) { return after.starts_with(each.first); });
    if (error != std::errc() || !(number > 0) || unit == std::end(kUnits)) {
      return "'" + text + "' is no duration; write it like 5s, 500ms or 1m30s";
    }
    total += number * unit->second;
    rest = after.substr(unit->first.size());
  }
  text = std::to_string(std::llround(std::min(total, 1e15)));
  return "";
}

}  // namespace raftkv::server
