#include "common/usage/prefix_tree.h"

#include <algorithm>
#include <utility>

namespace raftkv {

void Usage::Add(const Usage& other) {
  keys += other.keys;
  live_bytes += other.live_bytes;
  history_bytes += other.history_bytes;
  writes += other.writes;
}

PrefixTree::PrefixTree(Options options) : options_(std::move(options)) {
  open_.push_back({options_.prefix});
}

void PrefixTree::Add(std::string_view key, const Usage& usage) {
  size_t end = options_.prefix.size();
  open_.front().usage.Add(usage);
  for (size_t level = 1; level <= options_.depth && end < key.size(); ++level) {
    // A separator at the very beginning ends no part.
    const size_t found = key.find(options_.separator, end + 1);
    end = found == std::string_view::npos ? key.size() : found + options_.separator.size();
    const std::string_view prefix = key.substr(0, end);
    if (level < open_.size() && open_[level].prefix != prefix) {
      while (open_.size() > level) CloseInnermost();
    }
    if (level == open_.size()) open_.push_back({std::string(prefix)});
    open_[level].usage.Add(usage);
  }
}

PrefixUsage PrefixTree::Finish() {
  while (open_.size() > 1) CloseInnermost();
  KeepTop(&open_.front().parts);
  return std::move(open_.front());
}

size_t PrefixTree::CountRows(const std::vector<PrefixUsage>& parts) {
  size_t rows = parts.size();
  for (const PrefixUsage& part : parts) rows += CountRows(part.parts);
  return rows;
}

void PrefixTree::CloseInnermost() {
  PrefixUsage closed = std::move(open_.back());
  open_.pop_back();
  KeepTop(&closed.parts);
  std::vector<PrefixUsage>& parts = open_.back().parts;
  parts.push_back(std::move(closed));
  if (parts.size() > 8 * options_.top) KeepTop(&parts);
}

void PrefixTree::KeepTop(std::vector<PrefixUsage>* parts) const {
  const auto by_bytes = [](const PrefixUsage& part) { return part.usage.bytes(); };
  const auto by_writes = [](const PrefixUsage& part) { return part.usage.writes; };
  if (parts->size() > options_.top) {
    const auto top = static_cast<ptrdiff_t>(options_.top);
    std::ranges::stable_sort(*parts, std::greater(), by_writes);
    // A part is not kept for its writes if one that is left out has as many.
    const uint64_t writes_left_out = by_writes((*parts)[options_.top]);
    std::ranges::stable_sort(*parts, std::greater(), by_bytes);
    parts->erase(
        std::remove_if(parts->begin() + top, parts->end(),
                       [&](const auto& part) { return by_writes(part) <= writes_left_out; }),
        parts->end());
  }
  std::ranges::stable_sort(*parts, std::greater(), by_bytes);
}

}  // namespace raftkv
