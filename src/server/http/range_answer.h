// Sends the pages of a large range as one JSON document, as fast as the client takes them.
//
// The status is sent before the later pages are read. If one of them fails, the document stays
// open and the body has no proper end, so that no client takes it for complete.
#pragma once

#include <functional>
#include <string>

#include "server/http/http_answer.h"
#include "server/http/range_pages.h"

namespace raftkv::server {

// Says how an API writes a range.
struct RangeFormat {
  std::string headers;  // further lines for the head, each with its "\r\n"
  // Returns a page's part of the document.
  std::function<std::string(const RangePages::Page&, bool is_first, bool is_last)> page;
  std::function<std::string(const Status&)> error;  // returns the API's JSON for an error
};

// Begins the answer. `first` is the first of `pages`, which must not be done.
HttpAnswer AnswerInPages(const RangePages::Page& first, RangePages pages, RangeFormat format);

}  // namespace raftkv::server
