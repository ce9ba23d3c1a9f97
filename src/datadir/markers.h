// Names the files that mark a data directory. They are outside the database, so that they remain if
// the database is deleted.
#pragma once

namespace raftkv::datadir {

// Marks the directory of every node. It contains the node's name.
inline constexpr char kMemberMarker[] = "member";
// Marks the directory of a member that was removed from its cluster. It contains the reason.
inline constexpr char kRemovedMarker[] = "removed";
// Holds the certificates of --auto-tls and --peer-auto-tls.
inline constexpr char kSelfSignedFolder[] = "fixtures";

}  // namespace raftkv::datadir
