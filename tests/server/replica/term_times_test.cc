// When a member entered its terms, with time driven by hand.

#include "server/replica/term_times.h"

#include <gtest/gtest.h>

namespace raftkv::server {
namespace {

TEST(TermTimesTest, OnlyTheFirstSightOfATermOfThisRunCounts) {
  TermTimes times(Term(3));
  times.OnTerm(Term(3), 1000);
  const TermTimes copy = times;
  times.OnTerm(Term(5), 2000);
  times.OnTerm(Term(5), 3000);
  EXPECT_EQ(times.entered_ms(), (std::map<Term, int64_t>{{Term(5), 2000}}));
  EXPECT_TRUE(copy.entered_ms().empty());

  for (uint64_t term = 6; term <= 100; ++term) times.OnTerm(Term(term), 4000);
  EXPECT_EQ(times.entered_ms().begin()->first, Term(85));
}

}  // namespace
}  // namespace raftkv::server
