// raftkv-dump on a directory whose large values are kept apart from their keys.
#include <string>

#include "common/formats/base64.h"
#include "store/records/value_record.h"
#include "tools/dump/dump_verify_fixture.h"
#include "tools/support/text.h"

namespace raftkv::tools::dump {
namespace {

class DumpValuesTest : public DumpVerifyTest {
 protected:
  void SetUp() override {
    DumpVerifyTest::SetUp();
    node_ = std::make_unique<Node>(directory_);
    AppendAndApply({Put(1, 1, "big", old_value_), Put(2, 1, "big", value_), Put(3, 1, "z", "1")});
  }

  const std::string old_value_ = std::string(5000, 'o');
  const std::string value_ = std::string(store::kApartValueBytes, 'n');
  const std::string stub_key_ = store::DataKey("big", {3, 0});
};

TEST_F(DumpValuesTest, CommandsShowWholeValues) {
  node_->Close();
  ExpectWhole({"verify", "--deep"});
  const std::string versions = Dump({"keys", "--history", "--values", "-o", "jsonl"}).out;
  EXPECT_THAT(versions, testing::HasSubstr(ToBase64(value_)));
  EXPECT_THAT(versions, testing::HasSubstr(ToBase64(old_value_)));
  EXPECT_EQ(Lines(Dump({"meta", "-o", "jsonl"}).out).at(0)["format_version"], 2);
}

TEST_F(DumpValuesTest, AMissingValueIsFoundAndHidesOnlyItsKey) {
  node_->Remove(Kv(), store::ValueKeyOf(stub_key_));
  ExpectProblem("versions", "its value is missing");
  const ProgramResult keys = Dump({"keys", "--values", "-o", "jsonl"});
  EXPECT_EQ(keys.exit_code, kExitProblems);
  EXPECT_THAT(keys.out, testing::HasSubstr(ToBase64("z")));
  EXPECT_THAT(keys.out, testing::Not(testing::HasSubstr(ToBase64(old_value_))));
}

TEST_F(DumpValuesTest, AValueWithoutAVersionIsFound) {
  node_->Remove(Kv(), stub_key_);
  ExpectProblem("kv", "belongs to no version");
}

TEST_F(DumpValuesTest, ADamagedStubIsFound) {
  node_->Overwrite(Kv(), stub_key_, [](std::string* record) { record->back() ^= 1; });
  ExpectProblem("kv", "does not match its large value");
}

}  // namespace
}  // namespace raftkv::tools::dump
