// Decides with which state a cluster goes on whose members were converted from etcd one by one.
//
// Members that were stopped at different moments have different states. So before any of them
// starts, each learns what all voters have found, and all come to the same decision. By Raft's rule
// for elections, the log that ends with the highest term, and then index, has every acknowledged
// write. Members with the same state as that one keep theirs. The others begin empty, and get a
// snapshot from the leader. They have no configuration until then, so they can't be elected.
#pragma once

#include <optional>
#include <span>
#include <string>

#include "common/status.h"
#include "etcd_files.pb.h"

namespace raftkv::etcd {

// The name of the record of a member's origin, in raftkv's data directory.
inline constexpr char kOriginFile[] = "from-etcd";
// The name of a file beside etcd's folder `member`, which has the digest of the files that were
// converted. It remains if raftkv's folder is lost.
inline constexpr char kConvertedMarker[] = "converted-by-raftkv";

// Returns nothing if there is no file at `path`.
StatusOr<std::optional<pb::Origin>> ReadOrigin(const std::string& path);
Status WriteOrigin(const std::string& path, const pb::Origin& origin);

// Returns the origin whose state the cluster takes. `origins` must not be empty, and their order does
// not matter. Returns kFailedPrecondition if they can't stem from one history.
StatusOr<pb::Origin> ChooseOrigin(std::span<const pb::Origin> origins);

// Returns a member's name, or else its id.
std::string NameOfMember(const pb::Origin& origin, uint64_t id);

}  // namespace raftkv::etcd
