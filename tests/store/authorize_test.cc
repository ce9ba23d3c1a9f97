// Tests which requests a user with certain rights may make.
#include "store/rights/authorize.h"

#include <gtest/gtest.h>

#include <string>

#include "common/etcd_errors.h"
#include "store/store_harness.h"

namespace raftkv::store {
namespace {

// Reads and writes [a, b), reads [b, c), writes w.
Rights SomeRights() {
  Rights rights;
  rights.reads.Add("a", "b");
  rights.writes.Add("a", "b");
  rights.reads.Add("b", "c");
  rights.writes.Add("w", "");
  return rights;
}

template <typename Request>
void Expect(bool allowed, std::string_view text) {
  const auto request = Proto<Request>(text);
  EXPECT_EQ(Authorize(SomeRights(), request), allowed ? Status::Ok() : ErrPermissionDenied())
      << text;
  EXPECT_TRUE(Authorize(Rights{.is_root = true}, request).ok()) << text;
  // An empty request names no keys.
  const bool asks_nothing = request.ByteSizeLong() == 0;
  EXPECT_EQ(Authorize(Rights(), request).ok(), asks_nothing && allowed) << text;
}

TEST(Authorize, Ranges) {
  using etcdserverpb::RangeRequest;
  Expect<RangeRequest>(true, "key: 'a'");
  Expect<RangeRequest>(true, "key: 'a' range_end: 'c'");
  Expect<RangeRequest>(false, "key: 'a' range_end: 'd'");
  Expect<RangeRequest>(false, "key: 'a' range_end: '\\0'");
  Expect<RangeRequest>(false, "key: '\\0' range_end: '\\0'");
  Expect<RangeRequest>(false, "key: 'w'");
}

TEST(Authorize, Puts) {
  using etcdserverpb::PutRequest;
  Expect<PutRequest>(true, "key: 'aa'");
  Expect<PutRequest>(true, "key: 'aa' prev_kv: true");
  Expect<PutRequest>(false, "key: 'bb'");
  Expect<PutRequest>(true, "key: 'w'");
  Expect<PutRequest>(false, "key: 'w' prev_kv: true");
}

TEST(Authorize, Deletes) {
  using etcdserverpb::DeleteRangeRequest;
  Expect<DeleteRangeRequest>(true, "key: 'a' range_end: 'b' prev_kv: true");
  Expect<DeleteRangeRequest>(false, "key: 'a' range_end: 'c'");
  Expect<DeleteRangeRequest>(true, "key: 'w'");
  Expect<DeleteRangeRequest>(false, "key: 'w' prev_kv: true");
  Expect<DeleteRangeRequest>(false, "key: 'a' range_end: '\\0'");
}

// Every operation as if it were sent alone, in both branches and at any depth.
TEST(Authorize, Transactions) {
  using etcdserverpb::TxnRequest;
  Expect<TxnRequest>(true, "");
  Expect<TxnRequest>(true, "compare { key: 'a' }");
  Expect<TxnRequest>(false, "compare { key: 'd' }");
  Expect<TxnRequest>(false, "compare { key: 'w' }");
  Expect<TxnRequest>(false, "compare { key: 'a' range_end: 'd' }");
  const std::pair<bool, std::string> ops[] = {
      {true, "request_put { key: 'aa' }"},
      {false, "request_put { key: 'bb' }"},
      {true, "request_put { key: 'w' }"},
      {false, "request_put { key: 'w' prev_kv: true }"},
      {true, "request_range { key: 'a' range_end: 'c' }"},
      {false, "request_range { key: 'a' range_end: 'd' }"},
      {false, "request_delete_range { key: 'a' range_end: 'c' }"},
      {false, "request_txn { compare { key: 'd' } }"},
  };
  for (const auto& [allowed, op] : ops) {
    for (const std::string branch : {"success", "failure"}) {
      std::string text = branch + " { " + op + " }";
      for (int depth = 0; depth < 3; ++depth) {
        Expect<TxnRequest>(allowed, text);
        Expect<TxnRequest>(allowed, "success { request_put { key: 'a' } } " + text);
        text = "failure { request_txn { " + text + " } }";
      }
    }
  }
}

TEST(Authorize, Watches) {
  using etcdserverpb::WatchCreateRequest;
  Expect<WatchCreateRequest>(true, "key: 'aa'");
  Expect<WatchCreateRequest>(true, "key: 'a' range_end: 'c'");
  Expect<WatchCreateRequest>(false, "key: 'd'");
  Expect<WatchCreateRequest>(false, "key: 'w'");
  Expect<WatchCreateRequest>(false, "range_end: '\\0'");
  Expect<WatchCreateRequest>(false, "range_end: 'c'");
}

// GHSA-xg4h-6gfc-h4m8: in etcd, the right to read one key once let a user watch all keys after it.
TEST(Authorize, TheRightToOneKeyIsNoneToWatchFromItOn) {
  Rights rights;
  rights.reads.Add("k", "");
  const auto watch = Proto<etcdserverpb::WatchCreateRequest>("key: 'k' range_end: '\\0'");
  EXPECT_EQ(Authorize(rights, watch), ErrPermissionDenied());
  rights.reads.Add("k", std::string(1, '\0'));
  EXPECT_EQ(Authorize(rights, watch), Status::Ok());
}

}  // namespace
}  // namespace raftkv::store
