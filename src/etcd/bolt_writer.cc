#include "etcd/bolt_writer.h"

#include <iterator>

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

Status BoltWriter::Add(std::string_view key, std::string_view value) {
  const uint64_t bytes = bolt::kElementBytes + key.size() + value.size();
  const uint64_t held = levels_[0].bytes;
  const uint64_t room = PagesFor(held) * kPageBytes;
  // A leaf grows by further pages until they are well filled. With one page for each leaf, values of
  // just over 2 KB would double the size of the file.
  if (PagesFor(held + bytes) > PagesFor(held) && held >= room / 8 * 7) {
    RAFTKV_RETURN_IF_ERROR(Emit(0, levels_[0].waiting.size()));
  }
  levels_[0].waiting.push_back({std::string(key), std::string(value)});
  levels_[0].bytes += bytes;
  return Status::Ok();
}

Status BoltWriter::Emit(size_t level, size_t count) {
  std::vector<Element>& waiting = levels_[level].waiting;
  const auto end = waiting.begin() + static_cast<ptrdiff_t>(count);
  const std::vector<Element> node(std::make_move_iterator(waiting.begin()),
                                  std::make_move_iterator(end));
  waiting.erase(waiting.begin(), end);
  for (const Element& element : node) {
    levels_[level].bytes -= bolt::kElementBytes + element.key.size() + element.value.size();
  }
  RAFTKV_ASSIGN_OR_RETURN(const uint64_t page,
                          WriteNode(level == 0 ? bolt::kLeaf : bolt::kBranch, node, 0));
  if (levels_.size() == level + 1) levels_.emplace_back();
  Level& parent = levels_[level + 1];
  parent.waiting.push_back({node.empty() ? "" : node.front().key, "", page});
  parent.bytes += bolt::kElementBytes + parent.waiting.back().key.size();
  // bbolt wants two children in every branch, so two are left over for the last one.
  constexpr size_t kChildrenMin = 2;
  if (PagesFor(parent.bytes) == 1 || parent.waiting.size() < 2 * kChildrenMin) return Status::Ok();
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
  buckets_.push_back({std::string(name), bucket});
  levels_.assign(1, Level());
  return Status::Ok();
}

StatusOr<BoltWriter::Layout> BoltWriter::Finish() {
  RAFTKV_ASSIGN_OR_RETURN(const uint64_t root, WriteNode(bolt::kLeaf, buckets_, bolt::kBucketFlag));
  return Layout{root, next_page_};
}

StatusOr<uint64_t> BoltWriter::WriteNode(uint16_t type, const std::vector<Element>& elements,
                                         uint32_t flags) {
  uint64_t bytes = elements.size() * bolt::kElementBytes;
  // From the next element to its key.
  uint64_t distance = bytes;
  for (const Element& element : elements) bytes += element.key.size() + element.value.size();
  const uint64_t pages = PagesFor(bytes);
  node_.clear();
  AppendNodeHeader(&node_, next_page_, type, elements.size(), pages);
  for (const Element& element : elements) {
    if (type == bolt::kLeaf) AppendLittleEndian32(&node_, flags);
    AppendLittleEndian32(&node_, static_cast<uint32_t>(distance));
    AppendLittleEndian32(&node_, static_cast<uint32_t>(element.key.size()));
    if (type == bolt::kLeaf) {
      AppendLittleEndian32(&node_, static_cast<uint32_t>(element.value.size()));
    } else {
      AppendLittleEndian64(&node_, element.child);
    }
    distance = distance + element.key.size() + element.value.size() - bolt::kElementBytes;
  }
  for (const Element& element : elements) node_.append(element.key).append(element.value);
  node_.resize(pages * kPageBytes);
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
