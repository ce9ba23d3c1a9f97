#include "server/http/site_guard.h"

#include <gtest/gtest.h>

#include <optional>

namespace raftkv::server {
namespace {

using Verdict = SiteGuard::Verdict;
using Text = std::optional<std::string>;

Verdict Check(const SiteGuard& guard, const Text& host, const Text& origin = {},
              const Text& fetch_site = {}) {
  const auto pointer = [](const Text& text) { return text ? &*text : nullptr; };
  return guard.Check({pointer(host), pointer(origin), pointer(fetch_site)});
}

TEST(SiteGuard, AddressesAndOwnNamesMayBeAsked) {
  const SiteGuard guard({"kv.example", "Other.Example", "::1", "10.0.0.1"});
  for (const char* host :
       {"127.0.0.1:2381", "127.0.0.1", "10.9.8.7:80", "[::1]:2381", "[fe80::1]", "localhost",
        "LOCALHOST:2381", "localhost.:1", "kv.example", "KV.example:2381", "other.example."}) {
    EXPECT_EQ(Check(guard, host), Verdict::kAllowed) << host;
  }
  EXPECT_EQ(Check(guard, std::nullopt), Verdict::kAllowed);
}

TEST(SiteGuard, OtherNamesAreRefused) {
  const SiteGuard guard({"kv.example", "::1"});
  for (const char* host :
       {"evil.example", "evil.example:2381", "127.0.0.1.evil.example", "localhost.evil.example",
        "a.kv.example", "kv.example.evil", "127.0.0.1x", "127.1", "[evil]", "[::1", "", ":2381",
        "user@localhost", "localhost@evil.example"}) {
    EXPECT_EQ(Check(guard, host), Verdict::kForeignHost) << host;
  }
}

TEST(SiteGuard, AStarAllowsEveryName) {
  const SiteGuard guard({"*"});
  EXPECT_EQ(Check(guard, "any.example:1"), Verdict::kAllowed);
  EXPECT_EQ(Check(guard, "any.example:1", "http://evil.example"), Verdict::kForeignSite);
}

TEST(SiteGuard, PagesOfOtherSitesAreRefused) {
  const SiteGuard guard({"kv.example"});
  for (const char* origin : {"http://evil.example", "null", "", "http://localhost:3000",
                             "http://127.0.0.1:3000", "http://localhost", "localhost:2381",
                             "http://localhost:2381.evil.example", "http://127.0.0.1:2381"}) {
    EXPECT_EQ(Check(guard, "localhost:2381", origin), Verdict::kForeignSite) << origin;
  }
  for (const char* site : {"cross-site", "same-site", "", "new-value"}) {
    EXPECT_EQ(Check(guard, "localhost:2381", {}, site), Verdict::kForeignSite) << site;
  }
  EXPECT_EQ(Check(guard, {}, "http://evil.example"), Verdict::kForeignSite);
}

TEST(SiteGuard, OwnPagesAndPeopleMayAsk) {
  const SiteGuard guard({"kv.example"});
  EXPECT_EQ(Check(guard, "localhost:2381", "http://LOCALHOST:2381", "same-origin"),
            Verdict::kAllowed);
  EXPECT_EQ(Check(guard, "kv.example", "https://kv.example"), Verdict::kAllowed);
  EXPECT_EQ(Check(guard, "localhost:2381", {}, "none"), Verdict::kAllowed);
}

TEST(SiteGuard, PagesOfInvitedSitesMayAsk) {
  const SiteGuard guard({"kv.example"}, {"https://UI.example:8443"});
  EXPECT_EQ(Check(guard, "kv.example", "https://ui.example:8443", "cross-site"), Verdict::kAllowed);
  EXPECT_EQ(Check(guard, "evil.example", "https://ui.example:8443"), Verdict::kForeignHost);
  for (const char* origin : {"https://ui.example", "http://ui.example:8443", "null", ""}) {
    EXPECT_FALSE(guard.Invites(origin)) << origin;
    EXPECT_EQ(Check(guard, "kv.example", origin), Verdict::kForeignSite) << origin;
  }
  EXPECT_EQ(Check(guard, "kv.example", {}, "cross-site"), Verdict::kForeignSite)
      << "it does not say which site";
}

TEST(SiteGuard, AStarInvitesEverySite) {
  const SiteGuard guard({"kv.example"}, {"*"});
  EXPECT_EQ(Check(guard, "kv.example", "null"), Verdict::kAllowed);
  EXPECT_EQ(Check(guard, "kv.example", {}, "cross-site"), Verdict::kAllowed);
  EXPECT_EQ(Check(guard, "evil.example", "http://evil.example"), Verdict::kForeignHost);
}

}  // namespace
}  // namespace raftkv::server
