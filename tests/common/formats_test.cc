// What people type or save, and what is shown to them.
#include <gtest/gtest.h>

#include <sstream>
#include <string>
#include <vector>

#include "common/formats/base64.h"
#include "common/formats/hex.h"
#include "common/formats/quantities.h"
#include "common/formats/saved_text.h"
#include "common/formats/terminal.h"
#include "common/log_pause.h"
#include "common/url.h"
#include "common/utf8.h"

namespace raftkv {
namespace {

using namespace std::chrono_literals;
using namespace std::string_literals;
using Texts = std::vector<std::string>;

TEST(Quantities, Durations) {
  EXPECT_EQ(ParseDuration("1h0m0s"), 1h);
  EXPECT_EQ(ParseDuration("1m30s"), 90s);
  EXPECT_EQ(ParseDuration(" 1.5s\r"), 1500ms);
  EXPECT_EQ(ParseDuration("250\u00b5s"), 250us);
  EXPECT_EQ(ParseDuration("1w1.5d"), 204h);
  EXPECT_EQ(ParseDuration("1 Hour 30 min"), 90min);
  EXPECT_EQ(ParseDuration("0"), 0s);
  EXPECT_EQ(ParseDuration("99999999999999d"), 250 * 365 * 24h);
  for (const char* bad :
       {"", "5", "s", "-1s", "5s1", "inf", "nans", "1M", "1,5s", "1e3s", "1.2.3s", "1s,sec"}) {
    EXPECT_FALSE(ParseDuration(bad)) << bad;
  }
}

TEST(Quantities, Sizes) {
  for (const char* text : {"268435456", "256MiB", "256Mi", "256 mib", "0.25GiB", "268_435_456"}) {
    EXPECT_EQ(ParseSize(text), 256U << 20) << text;
  }
  EXPECT_EQ(ParseSize("1.5GB"), 1'500'000'000U);
  EXPECT_EQ(ParseSize("2k"), 2000U);
  EXPECT_EQ(ParseSize("1.572864e+06"), 1'572'864U);
  for (const char* bad : {"", "MiB", "-1", "1.5", "1,5GB", "1MiBs", "1XB", "99999PiB", "nan"}) {
    EXPECT_FALSE(ParseSize(bad)) << bad;
  }
}

TEST(Quantities, PlainNumbersKeepTheUnitOfTheirFlag) {
  const auto rewritten = [](std::string (*rewrite)(std::string&), std::string text) {
    return rewrite(text).empty() ? text : "refused";
  };
  EXPECT_EQ(rewritten(AsMilliseconds, "100"), "100");
  EXPECT_EQ(rewritten(AsMilliseconds, "1s"), "1000");
  EXPECT_EQ(rewritten(AsSeconds, "5m"), "300");
  EXPECT_EQ(rewritten(AsSeconds, "0.5"), "0.5");
  EXPECT_EQ(rewritten(AsBytes, "0x1e"), "0x1e");
  EXPECT_EQ(rewritten(AsBytes, "1KiB"), "1024");
  EXPECT_EQ(rewritten(AsBytes, "much"), "refused");
  EXPECT_EQ(rewritten(DurationToMs, "100"), "refused");
}

TEST(Base64, TakesWhatProgramsWriteButATokenHasOneSpelling) {
  EXPECT_EQ(ToBase64("\xfb\xff"), "+/8=");
  for (const char* text : {"+/8=", "+/8", "-_8", "+/\n8=\n"}) {
    EXPECT_EQ(FromBase64(text), "\xfb\xff") << text;
  }
  EXPECT_FALSE(FromBase64("a*c="));
  EXPECT_FALSE(FromBase64("YQ==\0YQ=="s));
  EXPECT_EQ(FromBase64Url("-_8"), "\xfb\xff");
  for (const char* bad : {"", "-_8=", "-_9", "+/8", "-_ 8"})
    EXPECT_FALSE(FromBase64Url(bad)) << bad;
}

TEST(Hex, TakesEitherCaseAndNothingElse) {
  EXPECT_EQ(Hex("\0\xfa"s), "00fa");
  EXPECT_EQ(FromHex("00Fa"), "\0\xfa"s);
  EXPECT_EQ(FromHex(""), "");
  for (const std::string& bad : {"a"s, "0x"s, "a "s, "+1"s, "a\0"s})
    EXPECT_FALSE(FromHex(bad)) << bad;
}

Texts LinesOf(const std::string& saved) {
  std::istringstream in(saved);
  LineReader reader(&in);
  Texts lines;
  for (std::string line; reader.Next(&line);) lines.push_back(line);
  EXPECT_TRUE(in.eof());
  return lines;
}

TEST(SavedText, AllWaysToSaveItGiveTheSameLines) {
  for (const std::string& saved :
       {"a\n\n\U0001F600\n"s, "a\n\n\U0001F600"s, "a\r\n\r\n\U0001F600\r\n"s, "a\r\r\U0001F600\r"s,
        "\ufeffa\r\n\r\n\U0001F600"s,
        "\xff\xfe"
        "a\0\r\0\n\0\r\0\n\0\x3d\xd8\0\xde"s,
        "\xfe\xff\0a\0\n\0\n\xd8\x3d\xde\0\0\n"s}) {
    EXPECT_EQ(LinesOf(saved), (Texts{"a", "", "\U0001F600"})) << testing::PrintToString(saved);
  }
  EXPECT_EQ(LinesOf("a\rb\nc"), (Texts{"a\rb", "c"}));
  EXPECT_EQ(LinesOf(""), Texts());
}

TEST(SavedText, HalfACharacterIsNotHidden) {
  for (const std::string& saved : {"\xff\xfez\0\x3d\xd8"s, "\xff\xfe\0\xdez\0"s, "\xff\xfez\0z"s}) {
    EXPECT_FALSE(IsUtf8(NormalizeText(saved))) << testing::PrintToString(saved);
  }
}

TEST(Terminal, ControlsAreShownAndTextStays) {
  EXPECT_EQ(EscapeControls("z\u00fcrich \\ \u65e5\u672c"), "z\u00fcrich \\ \u65e5\u672c");
  EXPECT_EQ(EscapeControls("a\nb\x1b[2J\r\x7f"), R"(a\nb\x1b[2J\r\x7f)");
  EXPECT_EQ(EscapeControls("\xc2\x9b\xff\xe2\x80"), R"(\xc2\x9b\xff\xe2\x80)");
  EXPECT_EQ(EscapeControls("\xe2\x80\xae"), R"(\xe2\x80\xae)");
}

TEST(Url, ListsMayHaveSpaces) { EXPECT_EQ(SplitCommas(" a, b ,,\tc\r\n"), (Texts{"a", "b", "c"})); }

TEST(Url, UnixSockets) {
  EXPECT_EQ(ParseUrl("unix:///run/kv.sock")->socket_path, "/run/kv.sock");
  EXPECT_EQ(ParseUrl("unix:kv.sock")->ToString(), "unix://kv.sock");
  const Url secure = *ParseUrl("unixs://localhost:2379");
  EXPECT_EQ(secure.socket_path + " " + secure.host, "localhost:2379 localhost");
  EXPECT_TRUE(secure.is_https && secure.IsLoopback());
  EXPECT_FALSE(ParseUrl("unix://").ok());
  EXPECT_FALSE(ParseUrl("unix://" + std::string(108, 'a')).ok());
}

TEST(LogPauses, AFrequentCauseHidesNoOther) {
  LogPauses pauses;
  const std::chrono::steady_clock::time_point start(1h);
  EXPECT_TRUE(pauses.Over("a", start));
  EXPECT_FALSE(pauses.Over("a", start + 59s));
  int logged = 0;
  for (int i = 0; i < 1000; ++i) logged += pauses.Over(std::to_string(i), start + 59s) ? 1 : 0;
  EXPECT_EQ(logged, 59);
  EXPECT_TRUE(pauses.Over("a", start + 60s));
}

}  // namespace
}  // namespace raftkv
