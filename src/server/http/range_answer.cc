#include "server/http/range_answer.h"

#include <memory>
#include <utility>

namespace raftkv::server {
namespace {

// What an answer keeps between two of its pieces.
struct PagedAnswer {
  RangePages pages;
  RangeFormat format;
};

HttpAnswer NextPageOf(const std::shared_ptr<PagedAnswer>& answer) {
  const StatusOr<RangePages::Page> page = answer->pages.Next();
  if (!page.ok()) {
    return {.body = "\n" + answer->format.error(page.status()) + "\n",
            .end = HttpAnswer::End::kBroken};
  }
  const bool is_last = answer->pages.is_done();
  std::string body = answer->format.page(*page, /*is_first=*/false, is_last);
  if (is_last) return {.body = std::move(body)};
  return {.body = std::move(body), .end = HttpAnswer::End::kMore, .next = [answer] {
            return NextPageOf(answer);
          }};
}

}  // namespace

HttpAnswer AnswerInPages(const RangePages::Page& first, RangePages pages, RangeFormat format) {
  const auto answer =
      std::make_shared<PagedAnswer>(PagedAnswer{std::move(pages), std::move(format)});
  return {.head = HttpHead{200, kJsonFields + answer->format.headers},
          .body = answer->format.page(first, /*is_first=*/true, /*is_last=*/false),
          .end = HttpAnswer::End::kMore,
          .next = [answer] { return NextPageOf(answer); }};
}

}  // namespace raftkv::server
