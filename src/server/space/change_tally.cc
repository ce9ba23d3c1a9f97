#include "server/space/change_tally.h"

#include <utility>

namespace raftkv::server {

// Deep prefixes may take less of the room, so that they can't crowd out other applications.
ChangeTally::Row& ChangeTally::RowFor(std::string_view key) {
  constexpr std::array<size_t, 3> kRoomByDepth = {192, 128, 64};
  key = key.substr(0, kKeyBytesMax);
  std::array<size_t, kRoomByDepth.size()> lengths{};
  size_t depth = 0;
  for (size_t length = 0; depth < lengths.size() && length < key.size(); ++depth) {
    length = NextFolderEnd(key, length);
    if (key[length - 1] != '/') break;
    lengths[depth] = length;
  }
  while (depth-- > 0) {
    const std::string_view prefix = key.substr(0, lengths[depth]);
    if (const auto row = rows_.find(prefix); row != rows_.end()) return row->second;
    if (rows_.size() < kRoomByDepth[depth]) return rows_[std::string(prefix)];
  }
  return rows_[""];
}

void ChangeTally::Add(store::Revision revision, const store::RevisionRecord& change) {
  const Kind put = change.previous.none() ? kCreation : kRewrite;
  Count& count = RowFor(change.user_key)[change.tombstone ? kDeletion : put];
  // This is reservoir sampling, which also shuffles, so that any beginning of it is a fair sample.
  const uint64_t place = random_() % ++count.changes;
  if (count.samples.size() < kSamplesMax) {
    count.samples.push_back(revision);
    std::swap(count.samples[place], count.samples.back());
  } else if (place < kSamplesMax) {
    count.samples[place] = revision;
  }
}

}  // namespace raftkv::server
