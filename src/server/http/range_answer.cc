#include "server/http/range_answer.h"

#include <memory>
#include <utility>

namespace raftkv::server {
namespace {

// What an answer keeps between two of its pieces.
struct PagedAnswer {
  RangePages pages;
  RangeFormat format;
  // HTTP/1.0 has no chunks. There, the body ends with the connection.
  bool is_chunked;

  std::string Frame(const std::string& text) const { return is_chunked ? Chunk(text) : text; }
};

HttpAnswer NextPageOf(const std::shared_ptr<PagedAnswer>& answer) {
  using End = HttpAnswer::End;
  const StatusOr<RangePages::Page> page = answer->pages.Next();
  if (!page.ok()) {
    return {.bytes = answer->Frame("\n" + answer->format.error(page.status()) + "\n"),
            .end = answer->is_chunked ? End::kClose : End::kReset};
  }
  const bool is_last = answer->pages.is_done();
  std::string bytes = answer->Frame(answer->format.page(*page, /*is_first=*/false, is_last));
  if (!is_last) return {.bytes = std::move(bytes), .next = [answer] { return NextPageOf(answer); }};
  if (!answer->is_chunked) return {.bytes = std::move(bytes), .end = End::kClose};
  return {.bytes = std::move(bytes) + Chunk("")};
}

}  // namespace

HttpAnswer AnswerInPages(const HttpRequest& request, bool close, const RangePages::Page& first,
                         RangePages pages, RangeFormat format) {
  const bool is_chunked = !request.is_http_1_0;
  const bool closes = close || !is_chunked;
  std::string head = "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n";
  head += "X-Content-Type-Options: nosniff\r\n" + format.headers;
  if (is_chunked) head += "Transfer-Encoding: chunked\r\n";
  head += closes ? "Connection: close\r\n\r\n" : "\r\n";
  if (request.method == "HEAD") {
    return {.bytes = std::move(head),
            .end = closes ? HttpAnswer::End::kClose : HttpAnswer::End::kAsRequested};
  }
  const auto answer =
      std::make_shared<PagedAnswer>(PagedAnswer{std::move(pages), std::move(format), is_chunked});
  return {.bytes = head +
                   answer->Frame(answer->format.page(first, /*is_first=*/true, /*is_last=*/false)),
          .next = [answer] { return NextPageOf(answer); }};
}

}  // namespace raftkv::server
