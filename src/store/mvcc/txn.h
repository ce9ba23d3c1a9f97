// Carries out put, delete and transaction requests. Each is all or nothing, because everything that
// can fail is checked before the first change.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/status.h"
#include "rpc.pb.h"
#include "store/mvcc/answer_room.h"
#include "store/mvcc/batch_writer.h"
#include "store/mvcc/mvcc_view.h"
#include "store/mvcc/range_read.h"

namespace raftkv::store {

// Carries out one request on the apply thread (with a writer), or one read-only transaction on a
// reader's thread. It lives for one request. Errors are those that clients get, or kCorruption.
class Transaction {
 public:
  // Makes a transaction that only reads.
  Transaction(MvccView* view, const ReadBounds& bounds, const AnswerRoom& room,
              RangeShortcuts shortcuts = {})
      : view_(view),
        bounds_(bounds),
        writer_(nullptr),
        room_(room),
        shortcuts_(std::move(shortcuts)) {}
  // Makes a transaction that may write. It begins and ends a revision of `writer`. `room` limits
  // only what is read for the answer: the changes and the status do not depend on it.
  Transaction(BatchWriter* writer, int64_t compact_revision, const AnswerRoom& room);
  ~Transaction();

  Transaction(const Transaction&) = delete;
  Transaction& operator=(const Transaction&) = delete;

  // Carries out a put. `value` takes the place of the request's value, and must outlive the writer.
  Status Put(const etcdserverpb::PutRequest& request, std::string_view value,
             etcdserverpb::PutResponse* response);
  Status DeleteRange(const etcdserverpb::DeleteRangeRequest& request,
                     etcdserverpb::DeleteRangeResponse* response);
  Status Run(const etcdserverpb::TxnRequest& request, etcdserverpb::TxnResponse* response);
  // Returns the ranges, puts and deletes that Run would carry out, and changes nothing.
  StatusOr<std::vector<const etcdserverpb::RequestOp*>> TakenOps(
      const etcdserverpb::TxnRequest& request);

  // Returns the answer's memory budget. The response lacks whatever did not fit into the budget. If
  // the answer was given up, only the response's header is meaningful.
  const AnswerRoom& room() const { return room_; }

 private:
  ReadBounds bounds() const;

  Status Decide(const etcdserverpb::TxnRequest& request);
  StatusOr<bool> Holds(const etcdserverpb::Compare& compare);
  Status CheckKeptKey(const etcdserverpb::PutRequest& request);
  Status CheckLease(const etcdserverpb::PutRequest& request) const;
  Status Execute(const etcdserverpb::TxnRequest& request, etcdserverpb::TxnResponse* response);
  Status ExecuteOp(const etcdserverpb::RequestOp& op, etcdserverpb::ResponseOp* response);
  Status ExecutePut(const etcdserverpb::PutRequest& request, std::string_view value,
                    etcdserverpb::PutResponse* response);
  StatusOr<std::string> DeleteSome(const KeyRange& range, bool prev_kv, int64_t* deleted,
                                   etcdserverpb::DeleteRangeResponse* response);
  void FreeAnswers();

  MvccView* view_;
  ReadBounds bounds_;    // before the first change
  BatchWriter* writer_;  // null: reads only
  // Which branch each transaction takes: the outermost first, then nested ones in the order in
  // which they stand in the branches taken. `next_` is the next one to look at.
  std::vector<bool> path_;
  size_t next_ = 0;
  std::vector<const etcdserverpb::RequestOp*> taken_;  // of those branches, without transactions
  AnswerRoom room_;
  RangeShortcuts shortcuts_;                           // none if it may write
  std::vector<etcdserverpb::TxnResponse*> under_way_;  // being filled in; the outermost first
};

}  // namespace raftkv::store
