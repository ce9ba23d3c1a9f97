// Reads the responses of S3 or STS from a fuzz target's input, so that no socket is needed.
#pragma once

#include <charconv>
#include <string>
#include <string_view>

#include "backup/place/http_client.h"
#include "common/status.h"
#include "fuzz/fuzz.h"

namespace raftkv::fuzz {

// The seeds have servers repeat this. Messages never have a tilde of their own.
inline constexpr char kScriptSecret[] = "~hush~";

// A response has a line with its status, lines of headers, an empty line and a body. If "cut" follows
// the status, the connection breaks after the body. A line "==" comes between two responses.
inline backup::HttpAnswer TakeHttpResponse(std::string_view* script) {
  using Failure = backup::HttpAnswer::Failure;
  if (script->empty()) return {.failure = Failure::kStopped};
  std::string_view rest = TakeUntil("\n==\n", script);
  std::string_view head = TakeUntil("\n\n", &rest);
  const std::string_view status = TakeUntil("\n", &head);
  backup::HttpAnswer response{.body = std::string(rest)};
  std::from_chars(status.data(), status.data() + status.size(), response.status);
  if (status.ends_with("cut")) response.failure = Failure::kNetwork;
  while (!head.empty()) {
    std::string_view line = TakeUntil("\n", &head);
    const std::string name(TakeUntil(": ", &line));
    response.headers[name] = line;
  }
  return response;
}

inline void RequireFitForLog(const Status& status) {
  Require(backup::FitsInHeader(status.message()), "a message has control characters");
  Require(status.message().find(kScriptSecret) == std::string::npos, "a message shows a secret");
}

}  // namespace raftkv::fuzz
