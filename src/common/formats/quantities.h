// Reads durations and sizes as people type them, for all programs.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace raftkv {

// Parses a duration as Go writes it, such as 500ms, 1.5h or 1h0m0s, or with days, weeks and words,
// such as 7d or "90 minutes". Only 0 may lack its unit. Returns nothing for other texts, and for the
// unit M, which may mean minutes or months. More than 250 years count as 250.
std::optional<std::chrono::nanoseconds> ParseDuration(std::string_view text);

// Parses a number of bytes, such as 4096, 256MiB, 256Mi or 1.5 GB. As in Kubernetes, units with an
// i are powers of 1024, and the others are powers of 1000.
std::optional<uint64_t> ParseSize(std::string_view text);

// These functions rewrite a flag's value as a plain number, in place. They return an error message,
// or "" on success, so that they can be CLI11's transformers.
//
// Takes a duration, and rounds it up.
std::string DurationToMs(std::string& text);
// Take a duration or a size, and leave a plain number as it is.
std::string AsMilliseconds(std::string& text);
std::string AsSeconds(std::string& text);
std::string AsBytes(std::string& text);

}  // namespace raftkv
