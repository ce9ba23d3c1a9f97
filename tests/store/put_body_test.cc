#include "store/records/put_body.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

namespace raftkv::store {
namespace {

using etcdserverpb::PutRequest;
using namespace std::string_literals;

TEST(PutBodyTest, LeavesTheValueWhereItIs) {
  PutRequest sent;
  sent.set_key("k");
  sent.set_value(std::string(70'000, 'v'));
  sent.set_lease(-5);
  const std::string body = sent.SerializeAsString();
  PutRequest request;
  const auto value = ParsePutBody(body, &request);
  ASSERT_EQ(value, sent.value());
  EXPECT_TRUE(value->data() == body.data() + body.find("vvv"));
  EXPECT_EQ(request.key(), "k");
  EXPECT_EQ(request.lease(), -5);
}

void ExpectSameAsProtobuf(const std::string& body) {
  PutRequest expected;
  PutRequest request;
  const auto value = ParsePutBody(body, &request);
  ASSERT_EQ(value.has_value(), expected.ParseFromString(body)) << testing::PrintToString(body);
  if (!value) return;
  request.set_value(std::string(*value));
  ASSERT_EQ(request.SerializeAsString(), expected.SerializeAsString());
}

// Members of an older version let protobuf decode the same entry, and must get the same result.
TEST(PutBodyTest, AgreesWithProtobufOnRepeatedUnknownAndBrokenFieldsInAnyOrder) {
  const std::vector<std::string> fields = {"",          "\x0a\x01k", "\x0a\x00"s, "\x12\x02vw",
                                           "\x12\x00"s, "\x18\x07",  "\x20\x01",  "\x10\x01",
                                           "\x7a\x01x", "\x12\x09v", "\x18\x80",  "\x00\x00"s};
  for (const std::string& a : fields) {
    for (const std::string& b : fields) {
      for (const std::string& c : fields) {
        for (const std::string& d : fields) {
          ASSERT_NO_FATAL_FAILURE(ExpectSameAsProtobuf(a + b + c + d));
        }
      }
    }
  }
}

}  // namespace
}  // namespace raftkv::store
