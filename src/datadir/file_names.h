// Names the files and folders in a data directory, beside the database.
#pragma once

namespace raftkv::datadir {

inline constexpr char kStartRecordFile[] = "start-record";
// `raftkvctl recover` asks a node through the first of these files, and gets its response in the
// second. Whoever may write here needs no login.
inline constexpr char kRequestFile[] = "request";
inline constexpr char kResponseFile[] = "response";

// The folders with the data that a member has given up are called so, followed by the time.
inline constexpr char kSetAsidePrefix[] = "set-aside.";
// Holds the database that a restore makes, until all members agree on it.
inline constexpr char kRestoringFolder[] = "db.restoring";
// Holds the certificates of --auto-tls and --peer-auto-tls.
inline constexpr char kSelfSignedFolder[] = "fixtures";

}  // namespace raftkv::datadir
