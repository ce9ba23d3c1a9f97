#include "server/http/long_text.h"

#include <cstdint>
#include <memory>

#include "common/check.h"
#include "common/coding.h"

namespace raftkv::server {
namespace {

constexpr size_t kTextPartBytes = 64 << 10;

// Takes whole elements off the front of `bytes`, until they have the size of a part.
std::string_view TakeElements(std::string_view* bytes) {
  const std::string_view all = *bytes;
  while (!bytes->empty() && all.size() - bytes->size() < kTextPartBytes) {
    uint64_t tag = 0;
    std::string_view element;
    const bool is_whole = ConsumeVarint(bytes, &tag) && ConsumeLengthPrefixed(bytes, &element);
    RAFTKV_CHECK(is_whole, "a piece of a list ends within an element");
  }
  return all.substr(0, all.size() - bytes->size());
}

HttpAnswer NextPartOf(const std::shared_ptr<LongText>& text, HttpAnswer::End end) {
  StatusOr<std::string> part = text->Next();
  if (!part.ok()) return {.body = "", .end = HttpAnswer::End::kBroken};
  if (text->is_done()) return {.body = *std::move(part), .end = end};
  return {.body = *std::move(part), .end = HttpAnswer::End::kMore, .next = [text, end] {
            return NextPartOf(text, end);
          }};
}

struct TextMeasuring {
  LongText text;
  LongText unmeasured;
  std::function<HttpAnswer(const Status&)> on_error;
  size_t bytes = 0;
};

// Each step is an empty piece, so that other answers get the thread in between.
HttpAnswer MeasureNextPart(const std::shared_ptr<TextMeasuring>& measuring) {
  if (measuring->unmeasured.is_done()) {
    HttpAnswer first = AnswerInParts(std::move(measuring->text), HttpAnswer::End::kMore);
    if (first.next != nullptr) first.message_bytes = measuring->bytes;
    return first;
  }
  const StatusOr<std::string> part = measuring->unmeasured.Next();
  if (!part.ok()) return measuring->on_error(part.status());
  measuring->bytes += part->size();
  return {.body = "", .end = HttpAnswer::End::kMore, .next = [measuring] {
            return MeasureNextPart(measuring);
          }};
}

}  // namespace

StatusOr<std::string> LongText::Next() {
  std::string part;
  while (!is_done() && part.size() < kTextPartBytes) {
    Section& section = sections_.front();
    part += std::exchange(section.text, {});
    if (!unread_.empty()) {
      if (std::exchange(section.has_elements, true)) part += ',';
      part += format_(TakeElements(&unread_));
      if (unread_.empty()) piece_ = nullptr;
    } else if (section.list.is_done()) {
      sections_.pop_front();
    } else {
      RAFTKV_ASSIGN_OR_RETURN(piece_, section.list.Next());
      unread_ = *piece_;
    }
  }
  return part;
}

HttpAnswer AnswerInParts(LongText text, HttpAnswer::End end) {
  return NextPartOf(std::make_shared<LongText>(std::move(text)), end);
}

HttpAnswer MessageInParts(LongText text, std::function<HttpAnswer(const Status&)> on_error) {
  LongText copy = text;
  return MeasureNextPart(std::make_shared<TextMeasuring>(
      TextMeasuring{std::move(text), std::move(copy), std::move(on_error)}));
}

}  // namespace raftkv::server
