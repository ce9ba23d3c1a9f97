#include "server/admission/call_memory.h"

#include <gtest/gtest.h>

#include <random>
#include <string>

#include "server/admission/field_checks.h"
#include "server/admission/parse_request.h"
#include "server/admission/rooms/lease_room.h"
#include "server/admission/txn_excerpt.h"
#include "server/admission/wire_fields.h"

namespace raftkv::server {
namespace {

using etcdserverpb::TxnRequest;

// Makes a transaction that now and then breaks any of the rules.
void FillWithFaults(std::mt19937* random, int levels, TxnRequest* txn) {
  const auto one_in = [random](unsigned n) { return (*random)() % n == 0; };
  while (one_in(2)) {
    etcdserverpb::Compare* const compare = txn->add_compare();
    if (!one_in(20)) compare->set_key("k");
    if (one_in(20)) compare->set_value("its target is the version");
    if (one_in(20)) compare->set_lease(1);
  }
  while (!one_in(4)) {
    etcdserverpb::RequestOp* op = one_in(2) ? txn->add_success() : txn->add_failure();
    for (int i = one_in(40) ? 24 : 0; i > 0; --i) op = op->mutable_request_txn()->add_failure();
    if (levels > 0 && one_in(3)) {
      FillWithFaults(random, levels - 1, op->mutable_request_txn());
    } else if (one_in(4)) {
      op->mutable_request_put()->set_key(one_in(10) ? "" : "k");
    } else if (!one_in(20)) {
      op->mutable_request_range()->set_key("k");
      if (one_in(20)) op->mutable_request_range()->set_revision(-1);
    }
  }
}

std::string VerdictOn(const TxnRequest& txn, int ops_max) {
  const Status fields = CheckFields(txn);
  return (fields.ok() ? store::Validate(txn, ops_max) : fields).ToString();
}

TEST(LeaseRoom, AnotherClientStillGetsLeasesWhenOneHasTakenAll) {
  MemoryBudget budget(64 << 20, 0, [] { return 0; });
  LeaseRoom room(&budget);
  const auto take_all = [&room](uint64_t client) {
    uint64_t bytes = 0;
    while (room.Take(client, 1024)) bytes += 1024;
    return bytes;
  };
  EXPECT_EQ(take_all(1), budget.LastingShare(MemoryBudget::kLeases));
  EXPECT_EQ(take_all(2), 128U << 10);
  EXPECT_EQ(take_all(1), 0U);
  EXPECT_EQ(take_all(3), 64U << 10);
}

TEST(TxnExcerpt, IsRefusedAsTheWholeTransactionWouldBe) {
  int excerpts = 0;
  for (unsigned seed = 0; seed < 5000; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    std::mt19937 random(seed);
    const int ops_max = seed % 2 == 0 ? 6 : 128;
    TxnRequest txn;
    FillWithFaults(&random, 3, &txn);
    std::string bytes = txn.SerializeAsString();
    if (seed % 3 == 0 && !bytes.empty())
      bytes[random() % bytes.size()] = static_cast<char>(random());
    const auto excerpt = ExcerptOfInvalidTxn(bytes, ops_max);
    if (!ParseGrpcRequest(bytes, &txn)) {
      ASSERT_FALSE(excerpt);
      continue;
    }
    ASSERT_TRUE(ParsingOverhead(bytes, TxnRequest::descriptor()));
    if (!excerpt) continue;
    ++excerpts;
    ASSERT_NE(VerdictOn(*excerpt, ops_max), Status::Ok().ToString());
    ASSERT_EQ(VerdictOn(*excerpt, ops_max), VerdictOn(txn, ops_max));
  }
  EXPECT_GT(excerpts, 1000);
}

template <typename Request>
void ExpectOverheadIsClose(const std::string& field) {
  std::string bytes;
  for (int i = 0; i < 1000; ++i) bytes += field;
  Request request;
  ASSERT_TRUE(request.ParseFromString(bytes));
  const size_t estimate = bytes.size() + ParsingOverhead(bytes, Request::descriptor()).value();
  EXPECT_GT(estimate, request.SpaceUsedLong() * 9 / 10) << testing::PrintToString(field);
  EXPECT_LT(estimate, request.SpaceUsedLong() * 5) << testing::PrintToString(field);
}

TEST(ParsingOverhead, IsCloseToWhatProtobufTakes) {
  using std::string_literals::operator""s;
  for (const std::string& field :
       {"\x0a\x00"s, "\x12\x00"s, "\x12\x02\x22\x00"s, "\x12\x05\x0a\x03\x0a\x01k"s, "\x78\x00"s,
        "\x7a\x00"s, "\x08\x00"s}) {
    ExpectOverheadIsClose<TxnRequest>(field);
  }
  ExpectOverheadIsClose<etcdserverpb::MemberAddRequest>("\x0a\x00"s);
  ExpectOverheadIsClose<etcdserverpb::WatchCreateRequest>("\x2a\x04\x01\x01\x01\x01"s);
}

TEST(CallMemory, RefusesALargeRequestBeforeParsingItAndStillAdmitsSmallOnes) {
  MemoryBudget budget(256 << 20, 90 << 20, [] { return 200 << 20; });
  const CallCost cost = CallCost::Of(CallClass::kWrite, &budget);
  const auto put_of = [](size_t bytes) {
    etcdserverpb::PutRequest put;
    put.mutable_value()->resize(bytes);
    return put.SerializeAsString();
  };
  {
    CallMemory waiting(cost);
    CallMemory large(cost);
    CallMemory small(cost);
    ASSERT_TRUE(waiting.Reserve(budget.pool_bytes()));
    etcdserverpb::PutRequest parsed;
    EXPECT_FALSE(large.Parse(put_of(1 << 20), &parsed));
    EXPECT_TRUE(large.is_refused());
    EXPECT_EQ(parsed.ByteSizeLong(), 0u);
    EXPECT_TRUE(small.Parse(put_of(30'000), &parsed));
  }
  EXPECT_EQ(budget.used(MemoryBudget::kRequests) + budget.lasting_bytes(), 0u);
}

TEST(CallMemory, WatchesAndRenewalsGoOnWhenCallsHaveFilledTheRoom) {
  MemoryBudget budget(256 << 20, 90 << 20, [] { return 0; });
  CallMemory watch(CallCost::Of(CallClass::kStream, &budget));
  CallMemory renewal(CallCost::Of(CallClass::kRenewal, &budget));
  ASSERT_TRUE(watch.Open());
  budget.Add(MemoryBudget::kClients, 128 << 20);
  EXPECT_TRUE(renewal.Open());
  etcdserverpb::WatchRequest request;
  request.mutable_create_request()->mutable_key()->resize(100'000);
  EXPECT_TRUE(watch.Parse(request.SerializeAsString(), &request));
  EXPECT_GT(budget.used(MemoryBudget::kRequests), 100'000u);
}

}  // namespace
}  // namespace raftkv::server
