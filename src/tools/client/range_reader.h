// Reads a range of any size in parts, all at one revision.
//
// The first few keys come from KV.Range, because a stream tells its revision only at its end. The
// rest comes from KV.RangeStream or, if a server lacks that, from KV.Range in pages. After an
// interruption, the read goes on behind the last key, at any endpoint.
#pragma once

#include <cstdint>
#include <functional>

#include "rpc.pb.h"
#include "tools/client/client.h"

namespace raftkv::tools::ctl {

// Takes the next part of an answer, and returns whether to go on. Only the first part has the
// header, and only the last `more` and `count`. The first has keys, unless it is also the last.
using OnRangePart =
    std::function<bool(const etcdserverpb::RangeResponse& part, bool is_first, bool is_last)>;

struct RangeResult {
  CallResult call;   // kDone only if the last part was given
  int64_t keys = 0;  // in the parts that were given
};

// Gives `on_part` parts that add up to the answer of KV.Range. A small answer, or one that is sorted
// or filtered, comes in one part. The command timeout limits each wait for a part, not the whole.
RangeResult ReadInParts(Client* client, const etcdserverpb::RangeRequest& request,
                        const OnRangePart& on_part);

}  // namespace raftkv::tools::ctl
