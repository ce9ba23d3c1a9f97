// Sends a text with long lists of keys or events in parts, as fast as the client takes them. The
// lists come from encoded messages, which need not be in memory.
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "common/message_reader.h"
#include "common/status.h"
#include "server/http/http_answer.h"

namespace raftkv::server {

// A copy goes on from the same place by itself. Not thread-safe.
class LongText {
 public:
  // Turns encoded elements of a repeated field into text, with commas between them.
  using Format = std::function<std::string(std::string_view elements)>;

  explicit LongText(Format format) : format_(std::move(format)) {}

  // Appends `text`, and then the elements that `list` consists of.
  void Add(std::string text, EncodedMessage list = {}) {
    sections_.push_back({std::move(text), MessageReader(std::move(list))});
  }

  bool is_done() const { return sections_.empty(); }
  // Returns the next part. May wait for the disk.
  StatusOr<std::string> Next();

 private:
  struct Section {
    std::string text;
    MessageReader list;
    bool has_elements = false;
  };

  Format format_;
  std::deque<Section> sections_;
  SharedBytes piece_;
  std::string_view unread_;  // of `piece_`
};

// Returns the first part of `text`, without a head. The last part ends with `end`, and a part that
// can't be read breaks the answer off.
HttpAnswer AnswerInParts(LongText text, HttpAnswer::End end);

// Does the same for one message of a stream. Some clients take each chunk of HTTP/1.1 for a message,
// so this first makes the whole text only to learn the chunk's length. If that fails, the piece
// that `on_error` returns is sent instead.
HttpAnswer MessageInParts(LongText text, std::function<HttpAnswer(const Status&)> on_error);

}  // namespace raftkv::server
