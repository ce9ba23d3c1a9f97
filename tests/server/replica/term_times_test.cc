// When a member entered its terms, with time driven by hand.

#include "server/replica/term_times.h"

#include <gtest/gtest.h>

namespace raftkv::server {
namespace {

TEST(TermTimesTest, OnlyTheFirstSightOfATermOfThisRunCounts) {
  const auto at = [](int second) { return TermTimes::Time() + std::chrono::seconds(second); };
  TermTimes times(Term(3));
  times.OnTerm(Term(3), at(1));
  const TermTimes copy = times;
  times.OnTerm(Term(5), at(2));
  times.OnTerm(Term(5), at(3));
  EXPECT_EQ(times.AgesMs(at(10)), (std::map<Term, int64_t>{{Term(5), 8000}}));
  EXPECT_TRUE(copy.AgesMs(at(10)).empty());

  for (uint64_t term = 6; term <= 100; ++term) times.OnTerm(Term(term), at(10));
  EXPECT_EQ(times.AgesMs(at(10)).begin()->first, Term(85));
}

}  // namespace
}  // namespace raftkv::server
