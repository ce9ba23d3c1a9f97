// What a preloaded key may hold, and what counts as lost.

#include "torture/judges/data_ledger.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace raftkv::torture {
namespace {

class DataLedgerTest : public testing::Test {
 protected:
  static Options Sized(uint64_t least, uint64_t most) {
    Options options;
    options.preload_bytes = 8 << 20;
    options.value_bytes = {least, most};
    return options;
  }

  // Key 0 has version 1 from revision 20, and version 2 got no answer.
  void SetUp() override {
    ledger.OnAcknowledged(0, 0, 10);
    ledger.OnAcknowledged(0, ledger.NextVersion(0), 20);
    ledger.OnUnanswered(0, ledger.NextVersion(0));
  }

  // Returns how many writes are lost after this finding.
  uint64_t Find(const std::string& value, int64_t revision) {
    mvccpb::KeyValue found;
    found.set_value(value);
    found.set_mod_revision(revision);
    ledger.Judge(0, &found, "n1");
    return ledger.report().lost;
  }

  DataLedger ledger{Sized(5000, 5000), "d/"};
};

TEST_F(DataLedgerTest, TakesTheAcknowledgedValueOrALaterUnansweredOne) {
  EXPECT_EQ(Find(ledger.Value(0, 1), 20), 0u);
  EXPECT_EQ(Find(ledger.Value(0, 2), 21), 0u);
  ledger.OnAcknowledged(0, ledger.NextVersion(0), 30);
  EXPECT_EQ(Find(ledger.Value(0, 2), 31), 0u);  // it came late
  EXPECT_EQ(Find(ledger.Value(0, 2), 21), 1u);
}

TEST_F(DataLedgerTest, CountsAStaleValueOnceForAllMembers) {
  EXPECT_EQ(Find(ledger.Value(0, 0), 10), 1u);
  EXPECT_EQ(Find(ledger.Value(0, 0), 10), 1u);
  ledger.OnAcknowledged(0, ledger.NextVersion(0), 30);
  ledger.Judge(0, nullptr, "n2");
  EXPECT_THAT(ledger.report().wrong,
              testing::ElementsAre(testing::EndsWith("n1 it holds version 0 from revision 10"),
                                   testing::EndsWith("n2 it is missing")));
}

TEST_F(DataLedgerTest, FindsAValueThatIsCutOffOrAnotherKeys) {
  EXPECT_EQ(Find(ledger.Value(0, 1).substr(0, 4096), 20), 1u);
  EXPECT_THAT(ledger.report().wrong[0], testing::HasSubstr("has 4096 bytes of 5000"));
  ledger.OnAcknowledged(0, 3, 30);
  EXPECT_EQ(Find(ledger.Value(1, 3), 30), 2u);
}

TEST_F(DataLedgerTest, ValuesHaveTheSizesThatWereAskedFor) {
  const DataLedger mixed(Sized(16, 32768), "d/");
  double bytes = 0;
  for (size_t key = 0; key < mixed.size(); ++key) {
    const size_t size = mixed.Value(key, 0).size();
    ASSERT_TRUE(size >= 16 && size <= 32768) << size;
    bytes += static_cast<double>(size);
  }
  EXPECT_NEAR(bytes / (8 << 20), 1, 0.15);
}

}  // namespace
}  // namespace raftkv::torture
