// Tests the parts of gRPC's wire format that need no connection.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>

#include "rpc/call_headers.h"
#include "rpc/goaway_filter.h"

namespace raftkv::rpc {
namespace {

TEST(StatusMessage, EncodesOnlyWhatTheSpecificationNames) {
  std::string printable;
  for (char c = '!'; c <= '~'; ++c) {
    if (c != '%') printable += c;
  }
  EXPECT_EQ(EncodeStatusMessage(printable), printable);
  EXPECT_EQ(EncodeStatusMessage("5% \x1f\x7f\u00fc"), "5%25 %1F%7F%C3%BC");
}

TEST(StatusMessage, HasNoSpaceAtItsEnds) { EXPECT_EQ(EncodeStatusMessage(" a b "), "%20a b%20"); }

TEST(StatusMessage, IsAlwaysUtf8) {
  EXPECT_EQ(EncodeStatusMessage("a\xff"), "a?");
  std::string text = "a";
  for (int i = 0; i < 5000; ++i) text += "\u00fc";
  EXPECT_TRUE(EncodeStatusMessage(text).ends_with("%C3%BC..."));
}

std::string Http2Frame(char type, const std::string& payload) {
  const std::string header = {0,
                              static_cast<char>(payload.size() >> 8),
                              static_cast<char>(payload.size()),
                              type,
                              0,
                              0,
                              0,
                              0,
                              0};
  return header + payload;
}

TEST(GoawayFilter, ClearsOnlyTheStreamNumberWhateverThePieces) {
  const auto connection = [](const std::string& last_stream) {
    // The first three frames must stay as they are: data that looks like a GOAWAY, an empty frame,
    // and a GOAWAY that is too short.
    return "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" +
           Http2Frame(0, Http2Frame(7, std::string(300, '\x07'))) + Http2Frame(4, "") +
           Http2Frame(7, "") + Http2Frame(7, last_stream + "code") + Http2Frame(6, "pingping");
  };
  for (size_t piece = 1; piece < 400; ++piece) {
    std::string bytes = connection("\x7f\xff\xff\xff");
    GoawayFilter filter;
    for (size_t at = 0; at < bytes.size(); at += piece) {
      filter.Apply({&bytes[at], std::min(piece, bytes.size() - at)});
    }
    ASSERT_EQ(bytes, connection(std::string(4, '\0'))) << "pieces of " << piece;
  }
}

}  // namespace
}  // namespace raftkv::rpc
