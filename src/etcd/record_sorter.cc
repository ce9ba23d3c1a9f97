#include "etcd/record_sorter.h"

#include <unistd.h>

#include <algorithm>
#include <bit>

#include "common/coding.h"
#include "common/crc32c.h"
#include "store/files/engine_files.h"

namespace raftkv::etcd {

RecordSorter::~RecordSorter() {
  file_.Drop();
  if (!runs_.empty()) (void)store::RemoveTree(path_);
}

Status RecordSorter::Add(std::string_view key, std::string_view value) {
  // Sorting needs room for a second list.
  const size_t needed = bytes_.size() + key.size() + value.size() + 2 * held_.size() * sizeof(Held);
  if (needed > room_.memory_bytes) RAFTKV_RETURN_IF_ERROR(Spill());
  if (bytes_.empty()) bytes_.reserve(room_.memory_bytes);
  uint64_t head = 0;
  key.copy(reinterpret_cast<char*>(&head), sizeof(head));
  held_.push_back({InByteOrder<std::endian::big>(head), static_cast<uint32_t>(bytes_.size()),
                   static_cast<uint32_t>(key.size())});
  bytes_.append(key);
  AppendLengthPrefixed(&bytes_, value);
  is_sorted_ = false;
  return Status::Ok();
}

std::string_view RecordSorter::KeyOf(const Held& held) const {
  return {bytes_.data() + held.offset, held.key_bytes};
}

RecordSorter::Record RecordSorter::RecordOf(const Held& held) const {
  // The next ones lie anywhere, and waiting for each would take most of the time.
  constexpr ptrdiff_t kAhead = 8;
  if (&held_.back() - &held >= kAhead) __builtin_prefetch(bytes_.data() + (&held)[kAhead].offset);
  Record record{KeyOf(held), {}};
  std::string_view rest = std::string_view(bytes_).substr(held.offset + held.key_bytes);
  ConsumeLengthPrefixed(&rest, &record.value);
  return record;
}

// A merge sort profits from records that come partly in order, as they often do.
void RecordSorter::SortHeld() {
  if (std::exchange(is_sorted_, true)) return;
  std::stable_sort(held_.begin(), held_.end(), [this](const Held& a, const Held& b) {
    return a.head != b.head ? a.head < b.head : KeyOf(a) < KeyOf(b);
  });
}

Status RecordSorter::Spill() {
  constexpr size_t kBlockBytes = 32 << 10;
  if (!room_.has_disk_for || !room_.has_disk_for(room_.memory_bytes))
    return {Code::kResourceExhausted, "there is no room for sorting in " + path_};
  std::vector<Block>& run = runs_.emplace_back();
  if (runs_.size() == 1) {
    RAFTKV_RETURN_IF_ERROR(store::MakeDirectories(path_));
    RAFTKV_RETURN_IF_ERROR(file_.CreateUnnamed(path_));
  }
  SortHeld();
  std::string block;
  for (const Held& held : held_) {
    const Record record = RecordOf(held);
    AppendLengthPrefixed(&block, record.key);
    AppendLengthPrefixed(&block, record.value);
    if (block.size() < kBlockBytes && &held != &held_.back()) continue;
    run.push_back({file_bytes_, static_cast<uint32_t>(block.size()), Crc32c(block),
                   record.key.empty() ? '\0' : record.key.front()});
    if (!(room_.uses_page_cache ? WriteAll(file_.fd(), block) : file_.Write(block).ok()))
      return SystemError("write in " + path_);
    file_bytes_ += block.size();
    block.clear();
  }
  held_.clear();
  bytes_.clear();
  return Status::Ok();
}

Status RecordSorter::ForEach(const Visitor& visit) {
  for (Reader reader(this, "");;) {
    RAFTKV_ASSIGN_OR_RETURN(const Record* const record, reader.Next());
    if (record == nullptr) return Status::Ok();
    RAFTKV_RETURN_IF_ERROR(visit(record->key, record->value));
  }
}

Status RecordSorter::Reader::Begin() {
  sorter_->SortHeld();
  const auto is_block_before = [this](const Block& block) {
    return std::string_view(&block.last_letter, 1) < from_.substr(0, 1);
  };
  for (const std::vector<Block>& run : sorter_->runs_) {
    places_.emplace_back().blocks = {std::ranges::partition_point(run, is_block_before), run.end()};
  }
  const std::vector<Held>& held = sorter_->held_;
  const auto is_before = [this](const Held& each) { return sorter_->KeyOf(each) < from_; };
  places_.emplace_back().held = {std::ranges::partition_point(held, is_before), held.end()};
  for (Place& place : places_) RAFTKV_RETURN_IF_ERROR(Advance(&place));
  return Status::Ok();
}

Status RecordSorter::Reader::Advance(Place* place) {
  if (place->rest.empty() && !place->blocks.empty()) {
    const Block& block = place->blocks.front();
    place->blocks = place->blocks.subspan(1);
    place->block.resize(block.bytes);
    const ssize_t got = pread(sorter_->file_.fd(), place->block.data(), block.bytes,
                              static_cast<off_t>(block.offset));
    if (got < 0) return SystemError("read a temporary file in " + sorter_->path_);
    if (got != std::ssize(place->block) || Crc32c(place->block) != block.crc)
      return {Code::kIoError, "a temporary file in " + sorter_->path_ + " is damaged"};
    place->rest = place->block;
  }
  if (!place->held.empty()) {
    place->record = sorter_->RecordOf(place->held.front());
    place->held = place->held.subspan(1);
  } else if (!ConsumeLengthPrefixed(&place->rest, &place->record.key) ||
             !ConsumeLengthPrefixed(&place->rest, &place->record.value)) {
    return Status::Ok();
  }
  heap_.push_back(place);
  std::ranges::push_heap(heap_, IsLater);
  return Status::Ok();
}

StatusOr<const RecordSorter::Record*> RecordSorter::Reader::Next() {
  if (places_.empty()) RAFTKV_RETURN_IF_ERROR(Begin());
  while (!heap_.empty() && heap_.front()->record.key < from_) {
    std::ranges::pop_heap(heap_, IsLater);
    Place* const place = heap_.back();
    heap_.pop_back();
    RAFTKV_RETURN_IF_ERROR(Advance(place));
  }
  if (heap_.empty()) return nullptr;
  from_.assign(heap_.front()->record.key).push_back('\0');
  return &heap_.front()->record;
}

}  // namespace raftkv::etcd
