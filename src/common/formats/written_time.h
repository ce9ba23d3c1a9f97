// Takes apart a date and a time as people and programs write them. moment.cc says what they mean.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace raftkv {

struct WrittenTime {
  std::optional<int> year;
  int month = 0;  // 0: there is no date
  int day = 0;
  std::optional<int> days_back;  // 0 for "today", 1 for "yesterday"
  std::string weekday;           // three capitals, or empty
  int64_t time_of_day_ms = 0;
  std::optional<int64_t> offset_ms;
  std::string region;        // such as "Europe/Berlin"
  std::string abbreviation;  // such as "CET"
};

// Returns nothing unless every part of `text` is understood.
std::optional<WrittenTime> ReadWrittenTime(const std::string& text);

}  // namespace raftkv
