#include "server/activity/key_space.h"

#include <string>
#include <utility>

#include "common/usage/prefix_end.h"
#include "common/usage/prefix_tree.h"

namespace raftkv::server {
namespace {

// These two bound the tree's memory. Longer keys count under their beginnings.
constexpr size_t kSpaceKeyBytesMax = 256;
constexpr size_t kSpaceRowsMax = 40'000;  // the default depth and top never need more

void ToMessage(const PrefixUsage& node, raftkvpb::PrefixSpace* space) {
  space->set_prefix(node.prefix);
  space->set_keys(node.usage.keys);
  space->set_live_bytes(node.usage.live_bytes);
  space->set_history_bytes(node.usage.history_bytes);
  space->set_writes(node.usage.writes);
  for (const PrefixUsage& part : node.parts) ToMessage(part, space->add_parts());
}

}  // namespace

StatusOr<raftkvpb::SpaceResponse> MeasureSpace(const store::KvStore& store,
                                               const raftkvpb::SpaceRequest& request,
                                               const store::MayGoOn& may_go_on) {
  PrefixTree::Options options{.prefix = request.prefix()};
  if (request.depth() != 0) options.depth = request.depth();
  if (request.top() != 0) options.top = request.top();
  if (options.depth > 20 || options.top > 10'000)
    return InvalidArgument("raftkv: depth may be at most 20, and top at most 10,000");
  size_t versions = 0;
  bool fits = true;
  PrefixTree tree(options);
  raftkvpb::SpaceResponse response;
  const auto add_up = [&](store::MvccView* view, const store::ReadBounds& bounds) {
    response.mutable_header()->set_revision(bounds.revision);
    response.set_compact_revision(bounds.compact_revision);
    std::string key;
    int64_t newer = 0;  // the revision of the version before this one; a key's newest comes first
    const auto add = [&](const store::KeyVersion& version) {
      const bool is_newest = version.key != key;
      key = version.key;
      // Compacted versions are removed in the background. The answer must not show how far that is.
      const bool is_replaced = !is_newest && newer <= bounds.compact_revision;
      newer = version.mod.main;
      if (is_replaced || (version.tombstone && newer < bounds.compact_revision)) return true;
      const bool is_live = is_newest && !version.tombstone;
      Usage usage{.keys = is_live, .writes = version.mod.main > bounds.compact_revision};
      (is_live ? usage.live_bytes : usage.history_bytes) = key.size() + version.value_bytes();
      tree.Add(version.key.substr(0, kSpaceKeyBytesMax), usage);
      if (++versions % 1024 == 0) fits = tree.CountRows() <= kSpaceRowsMax;
      return fits;
    };
    const std::string end = PrefixEnd(request.prefix());
    return view->ScanVersions(store::KeyRange::Of(request.prefix(), end), bounds.revision, add);
  };
  RAFTKV_RETURN_IF_ERROR(store.ReadInBulk(may_go_on, add_up));
  if (!fits) {
    return InvalidArgument(
        "raftkv: that needs over 40,000 rows; lower depth or top, or give a longer prefix");
  }
  ToMessage(tree.Finish(), response.mutable_all());
  return response;
}

}  // namespace raftkv::server
