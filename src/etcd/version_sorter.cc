#include "etcd/version_sorter.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <deque>
#include <queue>
#include <span>

#include "common/coding.h"
#include "common/crc32c.h"
#include "common/files/new_file.h"

namespace raftkv::etcd {

class VersionSorter::RunReader {
 public:
  RunReader(int file, std::span<const Block> blocks) : file_(file), blocks_(blocks) {}

  // Returns false at the end.
  StatusOr<bool> Next() {
    if (rest_.empty()) {
      if (blocks_.empty()) return false;
      const Block& block = blocks_.front();
      blocks_ = blocks_.subspan(1);
      buffer_.resize(block.bytes);
      const ssize_t got =
          pread(file_, buffer_.data(), block.bytes, static_cast<off_t>(block.offset));
      if (got < 0) return SystemError("read the temporary file of a snapshot");
      if (got == std::ssize(buffer_) && ExtendCrc32c(0, buffer_) == block.crc) rest_ = buffer_;
    }
    uint64_t main = 0;
    uint64_t sub = 0;
    if (!ConsumeVarint(&rest_, &main) || !ConsumeVarint(&rest_, &sub) ||
        !ConsumeLengthPrefixed(&rest_, &bytes)) {
      return Status(Code::kIoError, "the disk has changed the temporary file of a snapshot");
    }
    revision = {static_cast<int64_t>(main), static_cast<uint32_t>(sub)};
    return true;
  }

  store::Revision revision;
  std::string_view bytes;

 private:
  const int file_;
  std::span<const Block> blocks_;
  std::string buffer_;
  std::string_view rest_;
};

VersionSorter::~VersionSorter() {
  if (file_ >= 0) close(file_);
}

bool VersionSorter::Add(store::Revision revision, std::string_view bytes) {
  const size_t needed = bytes_.size() + bytes.size() + 2 * held_.size() * sizeof(Held);
  if (needed > room_.memory_bytes && !Spill()) return false;
  if (bytes_.empty()) bytes_.reserve(room_.memory_bytes);
  held_.push_back({revision.main, revision.sub, static_cast<uint32_t>(bytes_.size())});
  AppendLengthPrefixed(&bytes_, bytes);
  return true;
}

void VersionSorter::SortHeld() {
  const auto is_older = [](const Held& a, const Held& b) {
    return a.main != b.main ? a.main < b.main : a.sub < b.sub;
  };
  if (!std::ranges::is_sorted(held_, is_older)) std::ranges::stable_sort(held_, is_older);
}

std::string_view VersionSorter::BytesOf(const Held& held) const {
  // The next ones lie anywhere, and waiting for each would take most of the time.
  constexpr ptrdiff_t kAhead = 8;
  if (&held_.back() - &held >= kAhead) __builtin_prefetch(bytes_.data() + (&held)[kAhead].offset);
  std::string_view rest = std::string_view(bytes_).substr(held.offset);
  std::string_view bytes;
  return ConsumeLengthPrefixed(&rest, &bytes) ? bytes : "";
}

bool VersionSorter::Spill() {
  constexpr size_t kBlockBytes = 32 << 10;
  if (!room_.has_disk_for || !room_.has_disk_for(room_.memory_bytes)) return false;
  if (file_ < 0) {
    std::string path = directory_ + "/sorted-XXXXXX";
    file_ = mkostemp(path.data(), O_CLOEXEC);
    if (file_ < 0 || unlink(path.c_str()) != 0) return false;
  }
  SortHeld();
  std::vector<Block>& run = runs_.emplace_back();
  std::string block;
  for (const Held& held : held_) {
    AppendVarint(&block, static_cast<uint64_t>(held.main));
    AppendVarint(&block, held.sub);
    AppendLengthPrefixed(&block, BytesOf(held));
    if (block.size() < kBlockBytes && &held != &held_.back()) continue;
    if (!WriteAll(file_, block)) return false;
    run.push_back({file_bytes_, static_cast<uint32_t>(block.size()), ExtendCrc32c(0, block)});
    file_bytes_ += block.size();
    block.clear();
  }
  held_.clear();
  bytes_.clear();
  return true;
}

Status VersionSorter::ForEach(const Visitor& visit) {
  SortHeld();
  const auto is_later = [](const RunReader* a, const RunReader* b) {
    return a->revision > b->revision;
  };
  std::priority_queue<RunReader*, std::vector<RunReader*>, decltype(is_later)> waiting(is_later);
  const auto advance = [&waiting](RunReader* reader) -> Status {
    RAFTKV_ASSIGN_OR_RETURN(const bool has_more, reader->Next());
    if (has_more) waiting.push(reader);
    return Status::Ok();
  };
  const auto visit_spilled_up_to = [&](store::Revision last) {
    while (!waiting.empty() && waiting.top()->revision <= last) {
      RunReader* const reader = waiting.top();
      waiting.pop();
      RAFTKV_RETURN_IF_ERROR(visit(reader->revision, reader->bytes));
      RAFTKV_RETURN_IF_ERROR(advance(reader));
    }
    return Status::Ok();
  };
  std::deque<RunReader> readers;
  for (const auto& run : runs_) RAFTKV_RETURN_IF_ERROR(advance(&readers.emplace_back(file_, run)));
  for (const Held& held : held_) {
    RAFTKV_RETURN_IF_ERROR(visit_spilled_up_to({held.main, held.sub}));
    RAFTKV_RETURN_IF_ERROR(visit({held.main, held.sub}, BytesOf(held)));
  }
  return visit_spilled_up_to(store::LastOf(INT64_MAX));
}

}  // namespace raftkv::etcd
