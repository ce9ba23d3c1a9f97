// Parses raftkvd's flags in tests.
#pragma once

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "server/config/options.h"

namespace raftkv::server {

// `variables` are those of the environment, as "NAME=value".
inline StatusOr<ParsedOptions> ParseFlags(const std::vector<std::string>& flags,
                                          std::vector<const char*> variables = {}) {
  std::vector<const char*> argv{"raftkvd"};
  for (const std::string& flag : flags) argv.push_back(flag.c_str());
  variables.push_back(nullptr);
  return ParseOptions(static_cast<int>(argv.size()), argv.data(), variables.data());
}

// Expects that the flags are refused, with a message that contains `part`.
inline void ExpectBadFlags(const std::vector<std::string>& flags, const std::string& part) {
  const Status status = ParseFlags(flags).status();
  EXPECT_EQ(status.code(), Code::kInvalidArgument) << testing::PrintToString(flags);
  EXPECT_NE(status.message().find(part), std::string::npos) << "no '" << part << "' in: " << status;
}

}  // namespace raftkv::server
