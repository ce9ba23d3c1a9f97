// Gives a reader a view that is complete at its revision while the apply thread goes on.
#pragma once

#include <atomic>
#include <cstdint>
#include <utility>

#include "store/mvcc/mvcc_view.h"
#include "store/mvcc/range_read.h"

namespace raftkv::store {

// Returns a view made by `make`, which shows what RocksDB holds now, and the revisions that can be
// read from it.
//
// `revision` is published after its data is written, so a view that is made after reading
// `revision` has all of that data. `compact_revision` is published before the first version below
// it is removed. So reading `compact_revision` after the view was made shows whether the view may
// lack versions that a read needs. If so, the revision read first has been compacted, and both
// numbers are read again with a new view.
//
// Both numbers must belong to the column family that `make` reads, for as long as the view is used.
// They no longer change after a switch to another family (KvStore::SwitchTo).
template <typename MakeView>
std::pair<MvccView, ReadBounds> TakeView(const std::atomic<int64_t>& revision,
                                         const std::atomic<int64_t>& compact_revision,
                                         const MakeView& make) {
  for (;;) {
    ReadBounds bounds;
    bounds.revision = revision.load();
    MvccView view = make();
    bounds.compact_revision = compact_revision.load();
    if (bounds.revision >= bounds.compact_revision) return {std::move(view), bounds};
  }
}

}  // namespace raftkv::store
