// Reads a range in pages of one revision, and sends them as one JSON document, as fast as the client
// takes them. So the answer need not be in memory at once.
//
// The status is sent before the later pages are read. If one of them fails, the document stays
// open and the body has no proper end, so that no client takes it for complete.
#pragma once

#include <functional>
#include <string>

#include "common/status.h"
#include "rpc.pb.h"
#include "server/api/methods.h"
#include "server/http/http_answer.h"

namespace raftkv::server {

// Says how an API writes a range.
struct RangeFormat {
  // Returns a page's part of the document. If there are several pages, all have keys and the same
  // header, and only the last has `more` and `count`.
  std::function<std::string(etcdserverpb::RangeResponse page, bool is_first, bool is_last)> page;
  std::function<std::string(const Status&)> error;  // returns the API's JSON for an error
  // Returns further lines for the head, each with its "\r\n".
  std::function<std::string(const etcdserverpb::ResponseHeader&)> fields = nullptr;
};

// Returns the answer or its first piece, or why the first page can't be read. There is only one page
// for ranges of up to about 1 MiB, and for those that are not in the order of their keys.
//
// Each page is a call of KV.Range in the client's name, so its rights are checked for each. Between
// two pages nothing of the store is held. Blocks. `methods`, and what `context` points to, must
// outlive the answer.
StatusOr<HttpAnswer> AnswerRange(const Methods* methods, const etcdserverpb::RangeRequest& request,
                                 RequestContext context, RangeFormat format);

}  // namespace raftkv::server
