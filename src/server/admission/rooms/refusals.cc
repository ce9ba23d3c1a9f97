#include "server/admission/rooms/refusals.h"

#include "common/etcd_errors.h"

namespace raftkv {
namespace {

constexpr std::string_view kMoreMemory =
    "Give the member more memory, or slow the client down with 'raftkvctl limit set'.";

// In the order of Limit. docs/operate/sharing.md lists the names.
constexpr LimitText kLimitTexts[] = {
    {"write_memory", "the memory for writes in progress", kMoreMemory},
    {"request_memory", "the memory for large requests", kMoreMemory},
    {"buffer_memory", "the memory for unfinished requests and unread responses", kMoreMemory},
    {"client_memory", "the memory for open connections and calls",
     "Give the member more memory, or look for a leak with 'raftkvctl clients'."},
    {"lease_memory", "the memory for leases",
     "Revoke some, let keys share a lease, or give the member more memory."},
    {"user_memory", "the memory for users, roles and permissions",
     "Delete some, or give the member more memory."},
    {"key_memory", "the memory for merging very long keys",
     "Delete those that you don't need, compact and then defragment. Or give the member more "
     "memory."},
    {"watch_memory", "the memory for watches",
     "Look for a client that never cancels its watches, or give the member more memory."},
    {"response_memory", "the size of a response",
     "Let the client read in smaller pages. Or give the member more memory, or more free disk "
     "space for temporary files."},
    {"connections", "the number of connections",
     "Stop a client that leaks connections, or raise the limit of open files or of memory."},
    {"requests", "the writes and linearizable reads in progress",
     "Slow the client down with 'raftkvctl limit set', or raise --max-inflight-requests."},
    {"log", "the writes that the leader has not committed yet",
     "Look for a slow or missing follower, or give the members more memory."},
    {"scans", "the large reads in progress", "Let the client read in pages, and fewer at a time."},
    {"watches", "the number of watches",
     "Look for a client that never cancels its watches, or raise --max-watches."},
    {"sessions", "the number of sessions for safe retries",
     "Let each client keep its id, raise --max-sessions, or lower --session-ttl."},
    {"logins", "the passwords that wait to be checked",
     "Let the client keep its token, or lower --bcrypt-cost."},
    {"surveys", "the operator's questions in progress", "Ask less often."},
    {"maintenance", "the snapshots, hashes and defragmentations in progress",
     "Start the next one when one has ended."},
    {"http_requests", "the HTTP requests in progress",
     "Slow the client down with 'raftkvctl limit set', or raise --max-http-requests."},
    {"http_streams", "the watches, locks and elections over HTTP",
     "Raise --max-http-watches and the limit of open files."},
    {"rate", "a client's rate limit", "See 'raftkvctl limit list'."},
    {"quota", "a quota on a prefix", "See 'raftkvctl quota list'."},
    {"space", "the disk space, or --quota-backend-bytes",
     "Free disk space or delete keys, and see 'raftkvctl alarm list'."},
};
static_assert(std::size(kLimitTexts) == kLimits);

}  // namespace

const LimitText& TextOf(Limit limit) { return kLimitTexts[static_cast<size_t>(limit)]; }

void Refusals::Note(Limit limit, uint64_t holder) {
  if (holder != 0) Of(limit).holder = holder;
  ++Of(limit).count;
}

Status Refusals::Refuse(Limit limit, uint64_t holder) {
  Note(limit, holder);
  return ErrTooManyRequests();
}

}  // namespace raftkv
