// Which member a word on raftkvctl's command line means.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tools/ctl/members/member_choice.h"

namespace raftkv::tools::ctl {
namespace {

using testing::HasSubstr;

// Each member's peer URL is "url" and its decimal id.
etcdserverpb::MemberListResponse NamedMembers(
    const std::vector<std::pair<uint64_t, std::string>>& members) {
  etcdserverpb::MemberListResponse list;
  for (const auto& [id, name] : members) {
    etcdserverpb::Member* const member = list.add_members();
    member->set_id(id);
    member->set_name(name);
    member->add_peerurls("url" + std::to_string(id));
  }
  return list;
}

TEST(ChooseMember, TakesNamesAndBothFormsOfIds) {
  constexpr uint64_t kId = 0x8211f1d0f64f3269;
  const auto list = NamedMembers({{kId, "n1"}, {7, "db1"}, {8, "0123456789ab"}});
  for (const char* word : {"n1", "8211f1d0f64f3269", "8211F1D0F64F3269", "9372538179322589801"}) {
    EXPECT_EQ(ChooseMember(list, word).value(), kId) << word;
  }
  EXPECT_EQ(ChooseMember(list, "db1").value(), 7U);
  EXPECT_EQ(ChooseMember(list, "0123456789ab").value(), 8U);
}

TEST(ChooseMember, AHexadecimalIdStaysAnId) {
  const auto list = NamedMembers({{1, "a"}, {0xa, "n2"}, {0x10, "8211f1d0f64f3269"}});
  EXPECT_EQ(ChooseMember(list, "a").value(), 0xaU);
  EXPECT_EQ(ChooseMember(list, "10").value(), 0x10U);
  EXPECT_EQ(ChooseMember(list, "8211f1d0f64f3269").value(), 0x8211f1d0f64f3269U);
  EXPECT_EQ(ChooseMember(list, "ff").value(), 0xffU);
}

TEST(ChooseMember, RefusesWhatFitsNoneOrSeveral) {
  const auto list = NamedMembers({{1, "n"}, {2, "n"}, {3, ""}, {4, "26"}, {26, "m"}});
  EXPECT_THAT(ChooseMember(list, "n").status().message(), HasSubstr("members: n (1), n (2);"));
  EXPECT_THAT(ChooseMember(list, "26").status().message(), HasSubstr("members: 26 (4), m (1a);"));
  EXPECT_THAT(ChooseMember(list, "x").status().message(), HasSubstr("there are n (1), n (2), 3,"));
  EXPECT_FALSE(ChooseMember(list, "").ok());
}

TEST(ChooseMember, ASuccessorIsNotTheNamesakeThatItReplaces) {
  EXPECT_EQ(ChooseMember(NamedMembers({{1, "n"}, {2, "n"}}), "n", {"url1"}).value(), 2U);
  EXPECT_FALSE(ChooseMember(NamedMembers({{1, "n"}, {2, "n"}}), "n", {"url3"}).ok());
}

}  // namespace
}  // namespace raftkv::tools::ctl
