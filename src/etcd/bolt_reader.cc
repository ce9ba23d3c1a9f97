#include "etcd/bolt_reader.h"

#include <bit>
#include <optional>

#include <algorithm>
#include <vector>
#include "common/coding.h"
#include "etcd/bolt_format.h"

namespace raftkv::etcd {
namespace {

constexpr uint64_t kPageBytesMin = 1 << 10;
constexpr uint64_t kPageBytesMax = 16 << 20;
// A leaf holds at most four large values, and no request is larger than a quarter of this.
constexpr uint64_t kNodeBytesMax = 256 << 20;
constexpr int kDepthMax = 40;
constexpr size_t kBucketsMax = 1000;

// `bytes` must be long enough.
template <typename Unsigned>
Unsigned Load(std::string_view bytes, size_t at) {
  Unsigned value = 0;
  bytes.remove_prefix(at);
  ConsumeFixed<std::endian::little>(&bytes, &value);
  return value;
}

struct Meta {
  uint64_t page_bytes = 0;
  uint64_t root = 0;
  uint64_t pages = 0;
  uint64_t transaction = 0;
};

std::optional<Meta> ReadMeta(const InputFile& file, uint64_t offset) {
  std::string fields;
  if (!file.Read(offset + bolt::kHeaderBytes, bolt::kMetaBytes, &fields).ok()) return std::nullopt;
  const Meta meta{Load<uint32_t>(fields, 8), Load<uint64_t>(fields, 16), Load<uint64_t>(fields, 40),
                  Load<uint64_t>(fields, 48)};
  const bool is_valid =
      Load<uint32_t>(fields, 0) == bolt::kMagic && Load<uint32_t>(fields, 4) == bolt::kVersion &&
      Load<uint64_t>(fields, 56) == bolt::MetaChecksum(std::string_view(fields).substr(0, 56)) &&
      std::has_single_bit(meta.page_bytes) && meta.page_bytes >= kPageBytesMin &&
      meta.page_bytes <= kPageBytesMax && (offset == 0 || offset == meta.page_bytes);
  return is_valid ? std::optional(meta) : std::nullopt;
}

std::optional<Meta> FindSecondMeta(const InputFile& file) {
  for (uint64_t offset = kPageBytesMin; offset <= kPageBytesMax; offset *= 2) {
    if (const std::optional<Meta> meta = ReadMeta(file, offset)) return meta;
  }
  return std::nullopt;
}

uint64_t BytesInZeroSectors(std::string_view node, uint64_t begin, uint64_t end) {
  constexpr uint64_t kSector = 512;
  uint64_t bytes = 0;
  for (uint64_t at = begin - begin % kSector; at < end && at + kSector <= node.size();
       at += kSector) {
    if (node.substr(at, kSector).find_first_not_of('\0') != node.npos) continue;
    bytes += std::min(end, at + kSector) - std::max(begin, at);
  }
  return bytes;
}

}  // namespace

// Visits one tree.
class BoltReader::Walk {
 public:
  Walk(const BoltReader* reader, const Visitor* visit, std::string_view bucket = {},
       OnGap on_gap = nullptr)
      : reader_(reader),
        visit_(visit),
        bucket_(bucket),
        on_gap_(std::move(on_gap)),
        pages_left_(reader->pages_) {}

  Status Tree(const Bucket& tree) {
    RAFTKV_RETURN_IF_ERROR(
        Tolerate(tree.root == 0 ? Leaf(tree.inline_leaf, tree.inline_offset) : Page(tree.root, 0)));
    EndGap("");
    return Status::Ok();
  }

 private:
  Status Page(uint64_t page, int depth) {
    if (page < bolt::kFirstTreePage || page >= reader_->pages_) {
      return reader_->file_->Damaged("a branch leads to page " + std::to_string(page) +
                                     ", which is not in use");
    }
    const uint64_t offset = page * reader_->page_bytes_;
    std::string node;
    RAFTKV_RETURN_IF_ERROR(reader_->file_->Read(offset, reader_->page_bytes_, &node));
    if (Load<uint64_t>(node, 0) != page) return Bad(offset, "has the number of another page");
    const uint64_t pages = uint64_t{Load<uint32_t>(node, 12)} + 1;
    if (pages > reader_->pages_ - page || pages * reader_->page_bytes_ > kNodeBytesMax) {
      return Bad(offset, "is too long");
    }
    if (depth > kDepthMax || pages > pages_left_) return Bad(offset, "is part of a loop");
    pages_left_ -= pages;
    if (pages > 1) {
      RAFTKV_RETURN_IF_ERROR(reader_->file_->Read(offset, pages * reader_->page_bytes_, &node));
    }
    if (depth > 0 && Load<uint16_t>(node, 10) == 0) return Bad(offset, "is empty");
    if (Load<uint16_t>(node, 8) == bolt::kBranch) return Branch(node, offset, depth);
    return Leaf(node, offset);
  }

  Status Leaf(std::string_view node, uint64_t offset) {
    RAFTKV_ASSIGN_OR_RETURN(const size_t end, ElementsEnd(node, offset));
    if (Load<uint16_t>(node, 8) != bolt::kLeaf) return Bad(offset, "is neither branch nor leaf");
    for (size_t at = bolt::kHeaderBytes; at < end; at += bolt::kElementBytes) {
      RAFTKV_RETURN_IF_ERROR(Tolerate(Element(node, offset, at, end)));
    }
    return Status::Ok();
  }

  Status Element(std::string_view node, uint64_t offset, size_t at, size_t end) {
    const uint64_t key_at = at + Load<uint32_t>(node, at + 4);
    const uint64_t key_bytes = Load<uint32_t>(node, at + 8);
    const uint64_t value_bytes = Load<uint32_t>(node, at + 12);
    // The bytes of the first record follow the elements, so a wrong count is noticed.
    const bool is_in_place = at == bolt::kHeaderBytes ? key_at == end : key_at >= end;
    if (!is_in_place || key_at + key_bytes + value_bytes > node.size()) {
      return Bad(offset, "has a record that is out of place");
    }
    Record record{node.substr(key_at, key_bytes), node.substr(key_at + key_bytes, value_bytes),
                  offset + key_at + key_bytes, (Load<uint32_t>(node, at) & bolt::kBucketFlag) != 0};
    if (reader_->skips_damage())
      record.zeroed_bytes = BytesInZeroSectors(node, key_at, key_at + key_bytes + value_bytes);
    record.is_last_in_leaf = at + bolt::kElementBytes == end;
    if (record.key <= last_key_ || (!end_key_.empty() && record.key >= end_key_)) {
      return Bad(offset, "has a key that is out of order");
    }
    RAFTKV_RETURN_IF_ERROR((*visit_)(record));
    EndGap(record.key);
    last_key_ = record.key;
    return Status::Ok();
  }

  // `first_key` is the lowest key that can have been in the damaged part, if that is known.
  Status Tolerate(const Status& status, std::string_view first_key = {}) {
    if (!on_gap_ || status.code() != Code::kCorruption) return status;
    if (!gap_)
      gap_ = {bucket_, first_key > last_key_ ? std::string(first_key) : last_key_ + '\0', "",
              status.message()};
    return Status::Ok();
  }

  void EndGap(std::string_view key) {
    if (!gap_) return;
    gap_->to = key;
    on_gap_(*std::exchange(gap_, std::nullopt));
  }

  static std::string_view BranchKey(std::string_view node, size_t at) {
    return node.substr(std::min<uint64_t>(node.size(), at + Load<uint32_t>(node, at)),
                       Load<uint32_t>(node, at + 4));
  }

  Status Branch(std::string_view node, uint64_t offset, int depth) {
    RAFTKV_ASSIGN_OR_RETURN(const size_t end, ElementsEnd(node, offset));
    if (bolt::kHeaderBytes + Load<uint32_t>(node, bolt::kHeaderBytes) != end ||
        end == bolt::kHeaderBytes) {
      return Bad(offset, "has a wrong number of children");
    }
    const std::string_view own_end = end_key_;
    for (size_t at = bolt::kHeaderBytes; at < end; at += bolt::kElementBytes) {
      const std::string_view key = BranchKey(node, at);
      const size_t next = at + bolt::kElementBytes;
      // Without this bound, one key that damage has raised would put all later ones out of order.
      end_key_ =
          on_gap_ && next < end && BranchKey(node, next) > key ? BranchKey(node, next) : own_end;
      RAFTKV_RETURN_IF_ERROR(Tolerate(Page(Load<uint64_t>(node, at + 8), depth + 1), key));
    }
    return Status::Ok();
  }

  StatusOr<size_t> ElementsEnd(std::string_view node, uint64_t offset) const {
    if (node.size() < bolt::kHeaderBytes) return Bad(offset, "is too short");
    const size_t end = bolt::kHeaderBytes + Load<uint16_t>(node, 10) * bolt::kElementBytes;
    if (end > node.size()) return Bad(offset, "has more elements than fit");
    return end;
  }

  Status Bad(uint64_t offset, const std::string& what) const {
    return reader_->file_->Damaged("the page at offset " + std::to_string(offset) + " " + what);
  }

  const BoltReader* const reader_;
  const Visitor* const visit_;
  const std::string_view bucket_;
  const OnGap on_gap_;
  uint64_t pages_left_;
  std::string last_key_;
  std::string_view end_key_;
  std::optional<Gap> gap_;
};

bool BoltReader::HasMagic(const InputFile& file) {
  std::string magic;
  const bool is_first =
      file.Read(bolt::kHeaderBytes, 4, &magic).ok() && Load<uint32_t>(magic, 0) == bolt::kMagic;
  return is_first || FindSecondMeta(file).has_value();
}

StatusOr<BoltReader> BoltReader::Open(const InputFile* file, OnGap on_gap) {
  BoltReader reader(file);
  reader.on_gap_ = std::move(on_gap);
  const StatusOr<uint64_t> root = reader.ChooseMeta();
  Status status = root.ok() ? reader.ReadBuckets(*root) : root.status();
  if (reader.skips_damage() && status.code() == Code::kCorruption) {
    reader.on_gap_({.why = status.message()});
    status = reader.FindBuckets();
  }
  RAFTKV_RETURN_IF_ERROR(status);
  return reader;
}

Status BoltReader::ReadBuckets(uint64_t root, const OnGap& on_gap) {
  buckets_.clear();
  const Visitor add = [this](const Record& record) { return AddBucket(record); };
  return Walk(this, &add, "", on_gap).Tree({.root = root});
}

// Takes the newest list of buckets that is whole, or else what is left of the newest.
Status BoltReader::FindBuckets() {
  constexpr uint64_t kUsualPageBytes = 4096;
  std::vector<Meta> metas;
  for (const std::optional<Meta>& meta : {ReadMeta(*file_, 0), FindSecondMeta(*file_)}) {
    if (meta) metas.push_back(*meta);
  }
  std::ranges::sort(metas, std::greater(), &Meta::transaction);
  if (metas.empty()) page_bytes_ = kUsualPageBytes;
  pages_ = (file_->size() + page_bytes_ - 1) / page_bytes_;
  for (const Meta& meta : metas) {
    const Status status = ReadBuckets(meta.root);
    if (status.code() != Code::kCorruption) return status;
    lacks_meta_ = true;
  }
  lacks_buckets_ = true;
  return ReadBuckets(metas.empty() ? 0 : metas.front().root, [](const Gap&) {});
}

StatusOr<uint64_t> BoltReader::ChooseMeta() {
  const std::optional<Meta> first = ReadMeta(*file_, 0);
  const std::optional<Meta> second =
      first ? ReadMeta(*file_, first->page_bytes) : FindSecondMeta(*file_);
  if (!first && !second) return file_->Damaged("neither of its first two pages is valid");
  lacks_meta_ = !first || !second;
  const bool is_first = first && (!second || first->transaction >= second->transaction);
  const Meta meta = is_first ? *first : second.value_or(Meta());
  page_bytes_ = meta.page_bytes;
  pages_ = meta.pages;
  if (pages_ > file_->size() / page_bytes_) {
    return file_->Damaged("it is cut off: it has " + std::to_string(file_->size()) +
                          " bytes, but its database has " + std::to_string(pages_) + " pages of " +
                          std::to_string(page_bytes_));
  }
  return meta.root;
}

Status BoltReader::AddBucket(const Record& record) {
  if (!record.is_bucket || record.LooksZeroed() || record.value.size() < bolt::kBucketBytes ||
      buckets_.size() == kBucketsMax) {
    return file_->Damaged("its list of buckets is malformed");
  }
  Bucket& bucket = buckets_[std::string(record.key)];
  bucket.root = Load<uint64_t>(record.value, 0);
  if (bucket.root == 0) bucket.inline_leaf = record.value.substr(bolt::kBucketBytes);
  bucket.inline_offset = record.offset + bolt::kBucketBytes;
  return Status::Ok();
}

Status BoltReader::ForEach(std::string_view bucket, const Visitor& visit) const {
  const auto found = buckets_.find(bucket);
  if (found != buckets_.end()) return Walk(this, &visit, bucket, on_gap_).Tree(found->second);
  if (lacks_buckets_)
    on_gap_(
        {.bucket = bucket, .why = file_->Damaged("its list of buckets is unreadable").message()});
  return Status::Ok();
}

Status BoltReader::ForEachInAnyLeaf(const Visitor& visit) const {
  std::string header;
  for (uint64_t page = bolt::kFirstTreePage; page < pages_; ++page) {
    RAFTKV_RETURN_IF_ERROR(file_->Read(page * page_bytes_, bolt::kHeaderBytes, &header));
    if (Load<uint64_t>(header, 0) != page || Load<uint16_t>(header, 8) != bolt::kLeaf) continue;
    const Status status = Walk(this, &visit).Tree({.root = page});
    if (status.code() != Code::kCorruption) RAFTKV_RETURN_IF_ERROR(status);
  }
  return Status::Ok();
}

}  // namespace raftkv::etcd
