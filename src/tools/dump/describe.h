// Describes an entry of the Raft log in JSON and in words.
#pragma once

#include <string>

#include "common/membership.h"
#include "common/status.h"
#include "common/types.h"
#include "decode/decoder.h"
#include "tools/dump/read/time_of_day.h"
#include "tools/dump/report.h"
#include "wal/entry_codec.h"

namespace raftkv::tools::dump {

struct DescribeOptions {
  bool values = false;  // the bytes of values, not only their size
  const decode::Decoder* decoder = nullptr;
  // With these two, the command's stamp becomes the time of day.
  const TimeOfDay* times = nullptr;
  Index index = {};
};

std::string_view EntryKindName(EntryKind kind);

inline std::string Text(Index index) { return std::to_string(index.value()); }
inline std::string Text(Term term) { return std::to_string(term.value()); }
inline std::string Text(uint64_t number) { return std::to_string(number); }

// Returns the fields of a command: its type, session, request and what it does. Returns kCorruption
// if the payload does not decode.
StatusOr<Json> DescribeCommand(std::string_view payload, const DescribeOptions& options);

// Returns kCorruption unless applying the command would get as far as looking at what it asks for.
Status CheckCommand(std::string_view payload);

// Returns whether a command (from DescribeCommand) reads or writes `key`, including in either
// branch of a transaction. A transaction's compares do not count.
bool Touches(const Json& command, std::string_view key);

// Returns a configuration as JSON: the voters, the learners, their addresses, and the removed
// members.
Json MembershipJson(const Membership& membership);
// Describes the payload of a configuration entry. Returns kInvalidArgument if it does not decode.
StatusOr<Json> DescribeConfig(std::string_view payload);

// Turn the JSON from DescribeConfig or DescribeCommand into one line of text.
std::string ConfigText(const Json& config);
std::string CommandText(const Json& command);

}  // namespace raftkv::tools::dump
