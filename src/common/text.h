// Formats lists and times for people.
#pragma once

#include <chrono>
#include <string>
#include <string_view>
#include <vector>

namespace raftkv {

// Returns the parts with `separator` between them.
std::string Join(const std::vector<std::string>& parts, std::string_view separator);

// Returns a time in UTC to the second, such as "2026-12-23T01:02:03Z".
std::string UtcText(std::chrono::system_clock::time_point time);

}  // namespace raftkv
