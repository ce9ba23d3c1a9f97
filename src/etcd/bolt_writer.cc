#include "etcd/bolt_writer.h"

#include <span>

#include "common/coding.h"
#include "etcd/bolt_format.h"

namespace raftkv::etcd {
namespace {

uint64_t PagesFor(uint64_t element_bytes) {
  return (bolt::kHeaderBytes + element_bytes + BoltWriter::kPageBytes - 1) / BoltWriter::kPageBytes;
}

void AppendNodeHeader(std::string* out, uint64_t page, uint16_t type, size_t count,
                      uint64_t pages) {
  AppendLittleEndian64(out, page);
  AppendLittleEndian32(out, type | static_cast<uint32_t>(count) << 16);
  AppendLittleEndian32(out, static_cast<uint32_t>(pages - 1));
}

}  // namespace

void BoltWriter::Level::Add(std::string_view key, std::string_view value, uint64_t child) {
  waiting.push_back(
      {static_cast<uint32_t>(key.size()), static_cast<uint32_t>(value.size()), child});
  contents.append(key).append(value);
}

uint64_t BoltWriter::Level::bytes() const {
  return waiting.size() * bolt::kElementBytes + contents.size();
}

Status BoltWriter::Add(std::string_view key, std::string_view value) {
  const uint64_t bytes = bolt::kElementBytes + key.size() + value.size();
  const uint64_t held = levels_[0].bytes();
  const uint64_t room = PagesFor(held) * kPageBytes;
  // A leaf grows by further pages until they are well filled. With one page for each leaf, values of
  // just over 2 KB would double the size of the file.
  if (PagesFor(held + bytes) > PagesFor(held) && held >= room / 8 * 7) {
    RAFTKV_RETURN_IF_ERROR(Emit(0, levels_[0].waiting.size()));
  }
  levels_[0].Add(key, value);
  return Status::Ok();
}

Status BoltWriter::Emit(size_t level, size_t count) {
  Level& own = levels_[level];
  const std::string first_key = own.contents.substr(0, count == 0 ? 0 : own.waiting[0].key_bytes);
  RAFTKV_ASSIGN_OR_RETURN(const uint64_t page,
                          WriteNode(level == 0 ? bolt::kLeaf : bolt::kBranch, &own, count, 0));
  if (levels_.size() == level + 1) levels_.emplace_back();
  Level& parent = levels_[level + 1];
  parent.Add(first_key, "", page);
  // bbolt wants two children in every branch, so two are left over for the last one.
  constexpr size_t kChildrenMin = 2;
  if (PagesFor(parent.bytes()) == 1 || parent.waiting.size() < 2 * kChildrenMin)
    return Status::Ok();
  return Emit(level + 1, parent.waiting.size() - kChildrenMin);
}

Status BoltWriter::EndBucket(std::string_view name) {
  size_t level = 0;
  for (; level == 0 || level + 1 < levels_.size() || levels_[level].waiting.size() > 1; ++level) {
    RAFTKV_RETURN_IF_ERROR(Emit(level, levels_[level].waiting.size()));
  }
  std::string bucket;
  AppendLittleEndian64(&bucket, levels_[level].waiting.front().child);
  AppendLittleEndian64(&bucket, 0);
  buckets_.Add(name, bucket);
  levels_.assign(1, Level());
  return Status::Ok();
}

StatusOr<BoltWriter::Layout> BoltWriter::Finish() {
  RAFTKV_ASSIGN_OR_RETURN(
      const uint64_t root,
      WriteNode(bolt::kLeaf, &buckets_, buckets_.waiting.size(), bolt::kBucketFlag));
  return Layout{root, next_page_};
}

StatusOr<uint64_t> BoltWriter::WriteNode(uint16_t type, Level* level, size_t count,
                                         uint32_t flags) {
  const std::span elements = std::span(level->waiting).first(count);
  uint64_t bytes = 0;
  for (const Element& element : elements) bytes += element.key_bytes + element.value_bytes;
  // From the next element to its key.
  uint64_t distance = count * bolt::kElementBytes;
  const uint64_t pages = PagesFor(distance + bytes);
  if (!only_measures_) {
    node_.clear();
    AppendNodeHeader(&node_, next_page_, type, count, pages);
    for (const auto [key_bytes, value_bytes, child] : elements) {
      const bool is_leaf = type == bolt::kLeaf;
      AppendLittleEndian64(&node_,
                           is_leaf ? flags | distance << 32 : distance | uint64_t{key_bytes} << 32);
      AppendLittleEndian64(&node_, is_leaf ? key_bytes | uint64_t{value_bytes} << 32 : child);
      distance = distance + key_bytes + value_bytes - bolt::kElementBytes;
    }
    node_.append(level->contents, 0, bytes).resize(pages * kPageBytes);
  }
  level->waiting.erase(level->waiting.begin(), level->waiting.begin() + std::ssize(elements));
  level->contents.erase(0, bytes);
  RAFTKV_RETURN_IF_ERROR(write_(node_));
  return std::exchange(next_page_, next_page_ + pages);
}

std::string BoltWriter::MetaPages(const Layout& layout) {
  constexpr uint64_t kNoFreelist = UINT64_MAX;
  std::string pages;
  for (const uint64_t page : {0, 1}) {
    std::string fields;
    for (const uint32_t field : {bolt::kMagic, bolt::kVersion, uint32_t{kPageBytes}, 0U}) {
      AppendLittleEndian32(&fields, field);
    }
    // Transaction t writes page t mod 2.
    for (const uint64_t field : {layout.root, uint64_t{0}, kNoFreelist, layout.pages, 2 - page}) {
      AppendLittleEndian64(&fields, field);
    }
    AppendNodeHeader(&pages, page, bolt::kMeta, 0, 1);
    pages += fields;
    AppendLittleEndian64(&pages, bolt::MetaChecksum(fields));
    pages.resize((page + 1) * kPageBytes);
  }
  return pages;
}

}  // namespace raftkv::etcd
