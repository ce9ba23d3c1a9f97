#include "backup/merging.h"

#include <algorithm>
#include <utility>

#include "backup/catalog.h"

namespace raftkv::backup {
namespace {

// Writes one merged file, and takes its parts off the front of `run`. Returns whether it is full.
StatusOr<bool> MergeFront(Place* place, const std::string& series,
                          std::span<const ChangesFile>* run, uint64_t bytes_max,
                          const OnBytesRead& on_read) {
  Changes merged;
  uint64_t bytes = 0;
  size_t parts = 0;
  for (; parts < run->size() && bytes < bytes_max; ++parts) {
    RAFTKV_RETURN_IF_ERROR(on_read((*run)[parts].stored.bytes));
    RAFTKV_ASSIGN_OR_RETURN(Changes part, ReadChanges(place, series, (*run)[parts]));
    bytes += part.bytes();
    // A small file may hold a huge entry that compresses well.
    if (parts > 0 && bytes > 2 * bytes_max) break;
    merged.calendar = std::move(part.calendar);
    for (Entry& entry : part.entries) {
      if (!merged.entries.empty() && entry.index <= merged.entries.back().index) continue;
      merged.entries.push_back(std::move(entry));
    }
  }
  *run = run->subspan(parts);
  if (parts > 1) {
    const ChangesFile file{merged.entries.front().index, merged.entries.back().index};
    const Status written = WriteWhole(place, file.Path(series), EncodeChanges(merged));
    if (written.code() != Code::kAlreadyExists) RAFTKV_RETURN_IF_ERROR(written);
  }
  return bytes >= bytes_max;
}

}  // namespace

StatusOr<Index> MergeSmallFiles(Place* place, const std::string& series,
                                std::span<const ChangesFile> chain, const MergeLimits& limits,
                                const OnBytesRead& on_read) {
  const auto is_small = [&](const ChangesFile& file) {
    return file.stored.bytes < limits.small_bytes;
  };
  Index done;
  for (auto begin = chain.begin(); begin != chain.end();) {
    begin = std::find_if(begin, chain.end(), is_small);
    const auto end = std::find_if_not(begin, chain.end(), is_small);
    std::span<const ChangesFile> run(begin, end);
    begin = end;
    if (run.size() < limits.files_min) continue;
    while (!run.empty()) {
      RAFTKV_ASSIGN_OR_RETURN(const bool is_full,
                              MergeFront(place, series, &run, limits.merged_bytes, on_read));
      if (is_full) done = (end - std::ssize(run) - 1)->last;
    }
  }
  return done;
}

std::vector<ChangesFile> CoveredFiles(const std::vector<ChangesFile>& files,
                                      const std::vector<ChangesFile>& intact) {
  const std::vector<ChangesFile> covers = Outermost(intact);
  std::vector<ChangesFile> covered;
  for (const ChangesFile& file : files) {
    const auto cover = std::ranges::lower_bound(covers, file.last, {}, &ChangesFile::last);
    if (cover == covers.end() || cover->first > file.first) continue;
    if (cover->first < file.first || cover->last > file.last) covered.push_back(file);
  }
  return covered;
}

}  // namespace raftkv::backup
