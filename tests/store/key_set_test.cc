#include "store/rights/key_set.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <string>
#include <vector>

#include "common/rng.h"

namespace raftkv::store {
namespace {

const std::string kToTheEnd(1, '\0');

TEST(KeySet, IsEmptyAtFirst) {
  const KeySet keys;
  EXPECT_FALSE(keys.Covers("a", ""));
  EXPECT_FALSE(keys.Covers("a", kToTheEnd));
  EXPECT_FALSE(keys.EndOfPartWith("a"));
}

TEST(KeySet, OneKeyIsNotItsPrefix) {
  KeySet keys;
  keys.Add("a", "");
  EXPECT_TRUE(keys.Covers("a", ""));
  EXPECT_FALSE(keys.Covers("aa", ""));
  EXPECT_FALSE(keys.Covers(std::string("a\0", 2), "")) << "the next key there is";
  EXPECT_FALSE(keys.Covers("a", "b"));
  EXPECT_FALSE(keys.Covers("a", kToTheEnd));
  EXPECT_TRUE(keys.Covers("a", std::string("a\0", 2))) << "the same, said as a range";
  EXPECT_EQ(keys.EndOfPartWith("a")->key, std::string_view("a\0", 2));
}

TEST(KeySet, RangesThatTouchOrOverlapAreOne) {
  KeySet touching;
  touching.Add("c", "e");
  touching.Add("a", "c");
  KeySet overlapping;
  overlapping.Add("a", "d");
  overlapping.Add("b", "e");
  KeySet one;
  one.Add("a", "e");
  EXPECT_EQ(touching, one);
  EXPECT_EQ(overlapping, one);
  EXPECT_TRUE(touching.Covers("a", "e"));
  EXPECT_TRUE(touching.Covers("b", "d"));
  EXPECT_FALSE(touching.Covers("a", "ea"));
  EXPECT_FALSE(touching.Covers("e", ""));
  EXPECT_FALSE(touching.Covers("A", "b"));
}

TEST(KeySet, AGapStaysOne) {
  KeySet keys;
  keys.Add("a", "b");
  keys.Add("c", "d");
  EXPECT_FALSE(keys.Covers("a", "d"));
  EXPECT_FALSE(keys.Covers("b", ""));
  keys.Add("b", "");  // all of [b, c) but for "b" itself is still missing
  EXPECT_FALSE(keys.Covers("a", "d"));
  keys.Add("b", "c");
  EXPECT_TRUE(keys.Covers("a", "d"));
}

TEST(KeySet, ReachesTheEnd) {
  KeySet keys;
  keys.Add("x", "z");
  EXPECT_FALSE(keys.Covers("x", kToTheEnd));
  keys.Add("c", kToTheEnd);
  EXPECT_TRUE(keys.Covers("c", kToTheEnd));
  EXPECT_TRUE(keys.Covers("\xff\xff", ""));
  EXPECT_TRUE(keys.Covers("c", "d"));
  EXPECT_FALSE(keys.Covers("b", kToTheEnd));
  EXPECT_TRUE(keys.EndOfPartWith("d")->is_last);
  keys.Add("b", "d");
  EXPECT_TRUE(keys.Covers("b", kToTheEnd));
}

// A range like that has no keys, but a request for it must not get past the check either.
TEST(KeySet, ARangeThatEndsBeforeItBeginsCountsAsItsKey) {
  KeySet keys;
  keys.Add("b", "c");
  EXPECT_TRUE(keys.Covers("b", "a"));
  EXPECT_FALSE(keys.Covers("c", "b"));
}

// All keys of up to two letters. Each is followed by itself with a zero byte, which stands for all
// keys up to the next one here: so a range is told by which of these it holds.
std::vector<std::string> AllKeys() {
  std::vector<std::string> keys;
  for (const std::string first : {"a", "b", "c"}) {
    for (const std::string second : {"", "a", "b", "c"}) {
      keys.push_back(first + second);
      keys.push_back(first + second + '\0');
    }
  }
  std::ranges::sort(keys);
  return keys;
}

TEST(KeySet, HoldsWhatAPlainSetOfKeysHolds) {
  const std::vector<std::string> all = AllKeys();
  for (uint64_t seed = 1; seed <= 6000; ++seed) {
    Rng rng(seed);
    const auto pick = [&] { return all[rng.Below(all.size())]; };
    const auto pick_end = [&](const std::string& key) {
      const bool is_one_key = key.back() != '\0';
      if (rng.Percent(10)) return kToTheEnd;
      const std::string end = rng.Percent(30) ? "" : pick();
      if (end > key) return end;
      return is_one_key ? "" : kToTheEnd;
    };
    const auto keys_of = [&](const std::string& key, const std::string& end) {
      std::set<std::string> keys;
      for (const std::string& candidate : all) {
        const bool is_in = end.empty() ? candidate == key
                                       : candidate >= key && (end == kToTheEnd || candidate < end);
        if (is_in) keys.insert(candidate);
      }
      if (end == kToTheEnd) keys.insert("the end");
      return keys;
    };
    KeySet keys;
    std::set<std::string> plain;
    for (uint64_t i = 1 + rng.Below(6); i > 0; --i) {
      const std::string key = pick();
      const std::string end = pick_end(key);
      if (seed % 2 == 0 && rng.Percent(60)) {
        const auto shared = std::make_shared<KeySet>();
        shared->Add(key, end);
        keys.Share(shared);
      } else {
        keys.Add(key, end);
      }
      plain.merge(keys_of(key, end));
    }
    for (int i = 0; i < 30; ++i) {
      const std::string key = pick();
      const std::string end = pick_end(key);
      ASSERT_EQ(keys.Covers(key, end), std::ranges::includes(plain, keys_of(key, end)))
          << "seed " << seed << ", '" << key << "' to '" << end << "'";
    }
  }
}

}  // namespace
}  // namespace raftkv::store
