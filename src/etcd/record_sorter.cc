#include "etcd/record_sorter.h"

#include <algorithm>

#include "common/coding.h"
#include "common/crc32c.h"
#include "store/files/engine_files.h"

namespace raftkv::etcd {

RecordSorter::~RecordSorter() {
  file_.Drop();
  if (!runs_.empty()) (void)store::RemoveTree(path_);
}

Status RecordSorter::Add(std::string_view key, std::string_view value) {
  held_.push_back({static_cast<uint32_t>(bytes_.size()), static_cast<uint32_t>(key.size()),
                   static_cast<uint32_t>(value.size())});
  bytes_.append(key).append(value);
  is_sorted_ = false;
  return bytes_.size() + held_.size() * sizeof(Held) < memory_bytes_ ? Status::Ok() : Spill();
}

RecordSorter::Record RecordSorter::RecordOf(const Held& held) const {
  const char* const key = bytes_.data() + held.offset;
  return {{key, held.key_bytes}, {key + held.key_bytes, held.value_bytes}};
}

// A merge sort profits from records that come partly in order, as they often do.
void RecordSorter::SortHeld() {
  if (std::exchange(is_sorted_, true)) return;
  std::stable_sort(held_.begin(), held_.end(), [this](const Held& a, const Held& b) {
    return RecordOf(a).key < RecordOf(b).key;
  });
}

Status RecordSorter::Spill() {
  constexpr size_t kBlockBytes = 32 << 10;
  std::vector<Block>& run = runs_.emplace_back();
  if (runs_.size() == 1) {
    RAFTKV_RETURN_IF_ERROR(store::MakeDirectories(path_));
    RAFTKV_RETURN_IF_ERROR(file_.Create(path_ + "/runs"));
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
    RAFTKV_RETURN_IF_ERROR(file_.Write(block));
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
  if (!sorter_->runs_.empty()) {
    RAFTKV_ASSIGN_OR_RETURN(file_, InputFile::Open(sorter_->file_.path()));
  }
  const auto is_block_before = [this](const Block& block) {
    return std::string_view(&block.last_letter, 1) < from_.substr(0, 1);
  };
  for (const std::vector<Block>& run : sorter_->runs_) {
    places_.emplace_back().blocks = {std::ranges::partition_point(run, is_block_before), run.end()};
  }
  const std::vector<Held>& held = sorter_->held_;
  const auto is_before = [this](const Held& each) { return sorter_->RecordOf(each).key < from_; };
  places_.emplace_back().held = {std::ranges::partition_point(held, is_before), held.end()};
  for (Place& place : places_) RAFTKV_RETURN_IF_ERROR(Advance(&place));
  return Status::Ok();
}

Status RecordSorter::Reader::Advance(Place* place) {
  if (place->rest.empty() && !place->blocks.empty()) {
    const Block& block = place->blocks.front();
    place->blocks = place->blocks.subspan(1);
    RAFTKV_RETURN_IF_ERROR(file_->Read(block.offset, block.bytes, &place->block));
    if (Crc32c(place->block) != block.crc)
      return {Code::kIoError, "the temporary file " + file_->name() + " is damaged"};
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
