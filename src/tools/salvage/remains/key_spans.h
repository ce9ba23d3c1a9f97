// Holds ranges of the keys of a column family, such as those that were in damaged blocks.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace raftkv::tools::dump {

// This sorts after every key that raftkv stores.
inline constexpr char kEndOfKeys[] = "\xff";

// Returns the lowest key above `key`.
inline std::string KeyAfter(std::string_view key) { return std::string(key) + '\0'; }

// The keys from `from` up to but not including `to`.
struct KeySpan {
  std::string from;
  std::string to = kEndOfKeys;

  static KeySpan OfKind(char kind) { return {{kind}, {static_cast<char>(kind + 1)}}; }
  static KeySpan OfKey(std::string_view key) { return {std::string(key), KeyAfter(key)}; }
  bool Contains(std::string_view key) const { return from <= key && key < to; }
  bool Overlaps(const KeySpan& other) const { return from < other.to && other.from < to; }
};

class KeySpans {
 public:
  void Add(KeySpan span);
  void Remove(const KeySpan& span);

  bool Contains(std::string_view key) const;
  bool Overlaps(const KeySpan& span) const;
  // These return the intersection.
  KeySpans Within(const KeySpan& span) const;
  KeySpans Within(const KeySpans& other) const;

  bool empty() const { return spans_.empty(); }
  // Returns them in order. They neither overlap nor touch.
  const std::vector<KeySpan>& spans() const { return spans_; }

 private:
  std::vector<KeySpan>::const_iterator FirstEndingAfter(std::string_view key) const;

  std::vector<KeySpan> spans_;
};

}  // namespace raftkv::tools::dump
