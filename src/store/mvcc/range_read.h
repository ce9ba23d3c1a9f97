// Carries out a RangeRequest on a view: revisions, filters, sorting, limits, as etcd does.
#pragma once

#include <cstdint>
#include <functional>

#include "common/status.h"
#include "rpc.pb.h"
#include "store/mvcc/answer_room.h"
#include "store/mvcc/encoded_keys.h"
#include "store/mvcc/mvcc_view.h"

namespace raftkv::store {

// Says which revisions can be read from a view.
struct ReadBounds {
  int64_t revision = 1;          // the newest that may be read, and what headers report
  int64_t compact_revision = 0;  // the oldest; 0: never compacted
};

// Returns ErrFutureRevision or ErrCompacted if a read at `revision` (0 or less: the newest) is
// impossible.
Status CheckReadRevision(int64_t revision, const ReadBounds& bounds);

// Returns whether the answer is in the order of the keys, so that nothing has to be sorted.
bool IsInKeyOrder(const etcdserverpb::RangeRequest& request);
// Returns whether the request sets a bound on the revisions of the keys that it returns.
bool HasRevisionFilter(const etcdserverpb::RangeRequest& request);

// Says how a client's read may save work. Commands must use none of this, because members of all
// versions have to compute the same answer.
struct RangeShortcuts {
  // Stops counting keys when the answer is complete.
  bool skip_count = false;
  // Counts keys behind a complete answer that the view can't. If it is empty, they are scanned.
  std::function<StatusOr<int64_t>(const KeyRange& rest, int64_t at)> count = nullptr;
  // Ends an answer in key order once it has this many bytes, as a limit would; 0: never.
  size_t page_bytes = 0;
  // Takes the keys instead of the response, and bounds the memory for sorting them. May be null.
  EncodedKeys* encoded = nullptr;
};

// Carries out `request`. Fills in `response`, which must be empty before, and the revision in its
// header. If `room` is too small for the answer, `response` stays empty.
Status ReadRange(MvccView* view, const ReadBounds& bounds,
                 const etcdserverpb::RangeRequest& request, AnswerRoom* room,
                 etcdserverpb::RangeResponse* response, const RangeShortcuts& shortcuts = {});

// Answers a request for one key whose newest version is known. `version` is null if there is none
// or it is a tombstone.
void AnswerOneKey(const KeyVersion* version, const ReadBounds& bounds,
                  const etcdserverpb::RangeRequest& request, etcdserverpb::RangeResponse* response);

// Writes `version` to `out`.
void ToKeyValue(const KeyVersion& version, mvccpb::KeyValue* out);

}  // namespace raftkv::store
