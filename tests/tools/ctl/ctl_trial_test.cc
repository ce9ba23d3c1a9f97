// How a long migration compares its clusters, and what it reports.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tools/ctl/migrate/live_comparison.h"
#include "tools/ctl/migrate/side.h"
#include "tools/ctl/migrate/trial_report.h"
#include "tools/ctl/migrate/work_pace.h"

namespace raftkv::tools::ctl {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

struct ComparedKeys {
  std::map<std::string, mvccpb::KeyValue> keys;
  int keys_read = 0;
  int keys_max = 1000;  // in one response

  StatusOr<etcdserverpb::RangeResponse> Range(const etcdserverpb::RangeRequest& request) {
    const std::string end =
        request.range_end().empty() ? request.key() + '\0' : request.range_end();
    etcdserverpb::RangeResponse response;
    for (auto it = keys.lower_bound(request.key()); it != keys.end(); ++it) {
      if (end != kAllKeys && it->first >= end) break;
      response.set_count(response.count() + 1);
      response.set_more(request.limit() > 0 && response.count() > request.limit());
      if (!response.more() && !request.count_only()) *response.add_kvs() = it->second;
    }
    if (response.kvs_size() > keys_max) return Status(Code::kUnknown, "too large");
    keys_read += response.kvs_size();
    return response;
  }

  LiveComparison::Reader reader() {
    const auto txn = [this](const etcdserverpb::TxnRequest& request) {
      etcdserverpb::TxnResponse response;
      for (const auto& read : request.success()) {
        *response.add_responses()->mutable_response_range() = *Range(read.request_range());
      }
      return response;
    };
    return {[this](const auto& request) { return Range(request); }, txn};
  }
};

class LiveComparisonTest : public testing::Test {
 protected:
  LiveComparisonTest() {
    for (int i = 100; i < 200; ++i) Put(std::to_string(i));
  }

  void Put(const std::string& key) {
    mvccpb::KeyValue& kv = source_.keys[key];
    kv.set_key(key);
    kv.set_version(kv.version() + 1);
    target_.keys[key] = kv;
    comparison_.NoteChange(kv);
  }

  Status FinishPass() {
    for (const int64_t before = comparison_.passes(); comparison_.passes() == before;) {
      RAFTKV_RETURN_IF_ERROR(comparison_.ComparePage(9));
    }
    return Status::Ok();
  }

  ComparedKeys source_;
  ComparedKeys target_;
  LiveComparison comparison_{source_.reader(), target_.reader()};
};

TEST_F(LiveComparisonTest, NamesAKeyThatEitherSideLacksWhereverPagesEnd) {
  for (ComparedKeys* const side : {&source_, &target_}) {
    for (int i = 100; i < 200; ++i) {
      auto missing = side->keys.extract(std::to_string(i));
      LiveComparison fresh(source_.reader(), target_.reader());
      Status status;
      while (status.ok() && !fresh.has_seen_all()) status = fresh.ComparePage(9);
      EXPECT_THAT(status.message(), HasSubstr("at key \"" + missing.key()));
      EXPECT_THAT(status.message(),
                  HasSubstr(side == &source_ ? "source has no" : "target has no"));
      EXPECT_EQ(fresh.CompareCounts(9).status().code(), Code::kFailedPrecondition);
      side->keys.insert(std::move(missing));
    }
  }
}

TEST_F(LiveComparisonTest, AfterOnePassOnlyChangesAreRead) {
  ASSERT_TRUE(FinishPass().ok());
  for (const char* key : {"150", "150", "new"}) Put(key);
  EXPECT_FALSE(comparison_.is_complete());
  ASSERT_TRUE(comparison_.CompareChanged(9).ok());
  EXPECT_TRUE(comparison_.is_complete());
  EXPECT_EQ(source_.keys_read, 102);
}

TEST_F(LiveComparisonTest, FindsAWrongChangeBehindTheFirstPass) {
  ASSERT_TRUE(comparison_.ComparePage(9).ok());
  Put("100");
  target_.keys["100"].set_lease(5);
  ASSERT_TRUE(FinishPass().ok());
  EXPECT_EQ(comparison_.CompareChanged(9).code(), Code::kFailedPrecondition);
  EXPECT_FALSE(comparison_.is_complete());
}

TEST_F(LiveComparisonTest, ALaterPassFindsDamageAndShowsNoValue) {
  ASSERT_TRUE(FinishPass().ok());
  source_.keys["100"].set_value("secret");
  EXPECT_THAT(FinishPass().message(),
              testing::AllOf(HasSubstr("another value"), testing::Not(HasSubstr("secret"))));
}

TEST_F(LiveComparisonTest, ReadsLessAfterAFailure) {
  source_.keys_max = 3;
  while (!FinishPass().ok()) ASSERT_FALSE(comparison_.has_failed_twice());
  EXPECT_EQ(source_.keys_read, 100);
}

class TrialReportTest : public testing::Test {
 protected:
  std::vector<std::string> At(std::chrono::seconds time, int64_t newest, int64_t copied) {
    facts_.target.revision = newest;
    facts_.source.revision = facts_.equal_at = copied;
    return report_.Update(facts_, TrialReport::Time() + time);
  }

  TrialFacts facts_;
  TrialReport report_{Direction::kToSource, 60s, 2s};
};

TEST_F(TrialReportTest, ACopyThatKeepsUpIsReportedOnlyAtTheInterval) {
  EXPECT_THAT(At(0s, 5, 5), ElementsAre(HasSubstr("equal at revision 5")));
  for (int i = 1; i < 60; ++i) EXPECT_THAT(At(i * 1s, 100 * i + 50, 100 * i), IsEmpty());
  EXPECT_THAT(At(60s, 7003, 7000),
              ElementsAre(HasSubstr("the source is 3 revisions (0.0 s) behind")));
}

TEST_F(TrialReportTest, LagAndItsEndAreReportedAtOnce) {
  At(0s, 100, 5);
  EXPECT_THAT(At(2s, 200, 50), IsEmpty());
  EXPECT_THAT(At(3s, 300, 99), ElementsAre(HasSubstr("not keeping up: it is 201 revisions (3.0 s)"),
                                           testing::Not(HasSubstr("equal"))));
  EXPECT_THAT(At(4s, 300, 300), ElementsAre(HasSubstr("equal at revision 300")));
}

TEST_F(TrialReportTest, WarnsOfAQuotaAndOfASilentCluster) {
  At(0s, 5, 5);
  facts_.source.quota_bytes = 1000;
  facts_.source.bytes = 901;
  EXPECT_THAT(At(1s, 5, 5), testing::Contains(HasSubstr("90% of its quota")));
  facts_.target.status = {Code::kUnknown, "no connection"};
  EXPECT_THAT(At(2s, 5, 5), ElementsAre(HasSubstr("may lack the writes after revision 5")));
}

TEST(WorkPaceTest, SlowWorkIsRepeatedLessOftenButAnOutageIsNotWork) {
  WorkPace pace(1s);
  const WorkPace::Time begin(1h);
  const auto is_first_due_after = [&](std::chrono::seconds time) {
    return pace.IsDue(begin + time) && !pace.IsDue(begin + time - 1ms);
  };
  EXPECT_TRUE(pace.IsDue(begin));
  pace.OnDone(begin, begin + 10ms, /*has_retried=*/false);
  EXPECT_TRUE(is_first_due_after(1s));
  pace.OnDone(begin, begin + 2s, /*has_retried=*/false);
  EXPECT_TRUE(is_first_due_after(10s));
  pace.OnDone(begin, begin + 1h, /*has_retried=*/true);
  EXPECT_TRUE(is_first_due_after(1h + 1s));
}

}  // namespace
}  // namespace raftkv::tools::ctl
