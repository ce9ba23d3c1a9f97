#include "tools/salvage/remains/key_spans.h"

#include <algorithm>
#include <utility>

namespace raftkv::tools::dump {

std::vector<KeySpan>::const_iterator KeySpans::FirstEndingAfter(std::string_view key) const {
  return std::ranges::partition_point(spans_,
                                      [key](const KeySpan& span) { return span.to <= key; });
}

void KeySpans::Add(KeySpan span) {
  if (span.from >= span.to) return;
  const auto first = std::ranges::lower_bound(spans_, span.from, {}, &KeySpan::to);
  auto last = first;
  for (; last != spans_.end() && last->from <= span.to; ++last) {
    span = {std::min(span.from, last->from), std::max(span.to, last->to)};
  }
  spans_.insert(spans_.erase(first, last), std::move(span));
}

void KeySpans::Remove(const KeySpan& span) {
  for (const KeySpan& old : std::exchange(spans_, {})) {
    Add({old.from, std::min(old.to, span.from)});
    Add({std::max(old.from, span.to), old.to});
  }
}

bool KeySpans::Contains(std::string_view key) const {
  const auto found = FirstEndingAfter(key);
  return found != spans_.end() && found->from <= key;
}

bool KeySpans::Overlaps(const KeySpan& span) const {
  const auto found = FirstEndingAfter(span.from);
  return found != spans_.end() && found->from < span.to;
}

KeySpans KeySpans::Within(const KeySpan& span) const {
  KeySpans common;
  for (auto it = FirstEndingAfter(span.from); it != spans_.end() && it->from < span.to; ++it) {
    common.Add({std::max(it->from, span.from), std::min(it->to, span.to)});
  }
  return common;
}

KeySpans KeySpans::Within(const KeySpans& other) const {
  KeySpans common;
  for (const KeySpan& span : other.spans_) {
    for (const KeySpan& part : Within(span).spans_) common.Add(part);
  }
  return common;
}

}  // namespace raftkv::tools::dump
