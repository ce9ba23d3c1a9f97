#include "tools/salvage/remains/damaged_table.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <absl/strings/numbers.h>
#include <fmt/core.h>

#include "common/sealed_record.h"
#include "store/engine/added_tables.h"
#include "store/engine/engine_options.h"
#include "store/engine/kv_kinds.h"
#include "wal/keys.h"

namespace raftkv::tools::dump {
namespace {

// A table that was written during a read can have several records for such a key, the newest first.
bool ChangesInPlace(std::string_view key) {
  return store::IsRightsKind(key.front()) || key.front() == store::kLeaseKind ||
         key.front() == store::kSessionKind || key.front() == store::kRuleKind;
}

class TableSurvey {
 public:
  TableSurvey(DamagedTable* table, const etcd::InputFile* file)
      : table_(table),
        file_(file),
        size_(table->is_described() ? table->bytes : file->size()),
        data_end_(size_) {}

  Status Run() {
    if (!table_->is_described()) table_->smallest_sequence = UINT64_MAX;
    uint64_t offset = 0;
    for (const store::BlockHandle& handle : ReadIndex()) {
      if (handle.offset < offset || handle.offset > size_) continue;
      Scan(offset, handle.offset);
      if (!Take(handle, ReadStored(handle), /*is_guess=*/false)) BeginGap(handle.offset);
      offset = handle.offset + handle.size + store::kBlockTrailerBytes;
    }
    Scan(offset, data_end_);
    if (!table_->is_described()) Describe();
    if (gap_from_) table_->gaps.Add({*gap_from_, KeyAfter(table_->largest)});
    if (!table_->gaps.empty()) {
      table_->damage =
          fmt::format("damaged: records are unreadable in {} place(s), the first at offset {}",
                      table_->gaps.spans().size(), first_damage_);
    } else if (has_scanned_) {
      table_->damage = "damaged: its index is unreadable, but all its records were found";
    }
    return status_;
  }

 private:
  std::string Read(uint64_t offset, uint64_t size) {
    std::string bytes;
    if (status_.ok()) status_ = file_->Read(offset, size, &bytes);
    return bytes;
  }

  std::string ReadStored(const store::BlockHandle& handle) {
    if (handle.offset > size_ || handle.size > size_ - handle.offset) return "";
    return Read(handle.offset, handle.size + store::kBlockTrailerBytes);
  }

  // Returns nothing if the block is damaged.
  std::string ReadBlock(const store::BlockHandle& handle) {
    std::string block;
    return UnpackBlock(ReadStored(handle), &block) ? block : "";
  }

  std::vector<store::BlockHandle> ReadIndex() {
    if (size_ < store::kFooterBytes) return {};
    const std::string footer =
        Read(size_ - store::kFooterBytes + store::kFooterHandles, store::kFooterVersion);
    std::string_view rest = footer;
    store::BlockHandle meta;
    store::BlockHandle index;
    if (!store::ConsumeHandle(&rest, &meta) || !store::ConsumeHandle(&rest, &index)) return {};
    const std::string meta_block = ReadBlock(meta);
    for (BlockReader reader(meta_block); reader.Next();) {
      rest = reader.value();
      if (reader.key() == store::kPropertiesName && store::ConsumeHandle(&rest, &meta))
        ReadProperties(ReadBlock(meta));
    }
    // Records begin at offset 0. An index that begins elsewhere lists the parts of the real one.
    std::vector<store::BlockHandle> top = HandlesIn(ReadBlock(index));
    if (top.empty() || top.front().offset == 0) return top;
    std::vector<store::BlockHandle> handles;
    for (const store::BlockHandle& part : top) {
      for (const store::BlockHandle& handle : HandlesIn(ReadBlock(part))) handles.push_back(handle);
    }
    return handles;
  }

  void ReadProperties(const std::string& block) {
    for (BlockReader reader(block); reader.Next();) {
      std::string_view value = reader.value();
      uint64_t number = 0;
      if (reader.key() == "rocksdb.data.size" && ConsumeVarint(&value, &number)) {
        data_end_ = std::min(number, size_);
      } else if (reader.key() == "rocksdb.column.family.name" && table_->family.empty()) {
        table_->family = value;
      } else if (reader.key() == store::kSequenceProperty &&
                 absl::SimpleAtoi(std::string(value), &number)) {
        added_sequence_ = number;
      }
    }
  }

  // Finds blocks that no index lists. Each begins where the one before ends. After damage, what looks
  // like a block could be part of a user's value, so the gap stays open over it.
  void Scan(uint64_t begin, uint64_t end) {
    if (begin >= end) return;
    has_scanned_ = true;
    const std::string bytes = Read(begin, end - begin);
    bool is_guess = false;
    for (uint64_t at = 0;
         at < bytes.size() && (last_key_.empty() || last_key_ != table_->largest);) {
      const std::string_view rest = std::string_view(bytes).substr(at);
      const uint64_t size = FindBlockEnd(rest);
      if (size > 0 &&
          Take({begin + at, size}, rest.substr(0, size + store::kBlockTrailerBytes), is_guess)) {
        at += size + store::kBlockTrailerBytes;
      } else {
        is_guess = true;
        BeginGap(begin + at++);
      }
    }
  }

  // Returns false unless the block is intact, and has records that follow the earlier ones.
  bool Take(const store::BlockHandle& handle, std::string_view stored, bool is_guess) {
    if (!UnpackBlock(stored, &block_)) return false;
    BlockReader reader(block_);
    std::string first;
    uint64_t lowest = table_->smallest_sequence;
    uint64_t highest = table_->largest_sequence;
    while (reader.Next()) {
      const InternalKey key = InternalKey::Of(reader.key());
      if (!key.IsRecord()) return false;
      if (first.empty()) first = key.key;
      if (table_->family.empty() && last_key_.empty()) GuessFamily(key.key, reader.value());
      lowest = std::min(lowest, key.sequence);
      highest = std::max(highest, key.sequence);
    }
    if (first.empty() || first < last_key_ || !reader.is_at_end()) return false;
    if (!table_->is_described()) {
      if (last_key_.empty() && !gap_from_) table_->smallest = first;
      table_->smallest_sequence = lowest;
      table_->largest_sequence = highest;
    }
    if (gap_from_ && !is_guess)
      table_->gaps.Add({*std::exchange(gap_from_, std::nullopt),
                        ChangesInPlace(first) ? KeyAfter(first) : first});
    last_key_ = InternalKey::Of(reader.key()).key;
    table_->blocks.push_back(handle);
    return true;
  }

  // Tables of the applied state keep an empty name, since that family has had several.
  void GuessFamily(std::string_view key, std::string_view value) {
    if (key.front() == '\0' && wal::ParseLogKey(key)) {
      table_->family = store::kRaftLogFamily;
    } else if (OpenSealed(key, value)) {
      table_->family = store::kRaftMetaFamily;
    }
  }

  void BeginGap(uint64_t offset) {
    first_damage_ = std::min(first_damage_, offset);
    if (!gap_from_) gap_from_ = last_key_.empty() ? table_->smallest : KeyAfter(last_key_);
  }

  void Describe() {
    table_->bytes = size_;
    table_->largest = gap_from_ ? kEndOfKeys : last_key_;
    if (table_->blocks.empty()) std::swap(table_->smallest_sequence, table_->largest_sequence);
    if (added_sequence_ != 0)
      table_->smallest_sequence = table_->largest_sequence = added_sequence_;
  }

  DamagedTable* const table_;
  const etcd::InputFile* const file_;
  const uint64_t size_;
  uint64_t data_end_;
  uint64_t added_sequence_ = 0;
  Status status_;
  std::string block_;
  std::string last_key_;
  std::optional<std::string> gap_from_;
  uint64_t first_damage_ = UINT64_MAX;
  bool has_scanned_ = false;
};

}  // namespace

Status DamagedTable::Survey() {
  RAFTKV_ASSIGN_OR_RETURN(const DamagedFile file, OpenDamagedFile(path));
  if (file) return TableSurvey(this, file.get()).Run();
  damage = "missing";
  gaps.Add({smallest, KeyAfter(largest)});
  return Status::Ok();
}

StatusOr<bool> TableCursor::Seek(std::string_view key) {
  RAFTKV_ASSIGN_OR_RETURN(file_, etcd::InputFile::Open(table_->path));
  file_->ReadDamageAsZeros();
  const auto enter = [this](size_t block) {
    next_block_ = block;
    reader_ = BlockReader();
    return Next();
  };
  size_t low = 0;
  for (size_t high = table_->blocks.size(); low + 1 < high && table_->smallest < key;) {
    const size_t middle = (low + high) / 2;
    RAFTKV_RETURN_IF_ERROR(enter(middle).status());
    (key_.key < key ? low : high) = middle;
  }
  StatusOr<bool> has_record = enter(low);
  while (has_record.ok() && *has_record && key_.key < key) has_record = Next();
  return has_record;
}

StatusOr<bool> TableCursor::Next() {
  while (!reader_.Next()) {
    if (next_block_ == table_->blocks.size()) return false;
    const store::BlockHandle& handle = table_->blocks[next_block_++];
    RAFTKV_RETURN_IF_ERROR(
        file_->Read(handle.offset, handle.size + store::kBlockTrailerBytes, &stored_));
    if (!UnpackBlock(stored_, &block_)) {
      return Status(Code::kIoError,
                    table_->path +
                        " reads differently each time; copy the directory to a "
                        "healthy disk, for example with ddrescue, and salvage the copy");
    }
    reader_ = BlockReader(block_);
  }
  key_ = InternalKey::Of(reader_.key());
  // The records of an added table have 0, and the table has one number for all of them.
  key_.sequence = std::max(key_.sequence, table_->smallest_sequence);
  return true;
}

}  // namespace raftkv::tools::dump
