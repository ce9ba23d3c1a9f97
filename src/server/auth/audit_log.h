// Writes the audit log: who did what, and who was refused. Each line is a JSON object
// (docs/operate/users.md).
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <thread>

#include "common/mailbox.h"
#include "common/status.h"
#include "common/types.h"

namespace raftkv::server {

// Selects which calls are logged. Refused ones always are.
enum class AuditLevel {
  kAuth,   // logins, and all calls about users and roles
  kWrite,  // also changes of keys, leases and members
  kAll,    // also reads and maintenance
};

struct AuditEntry {
  std::chrono::system_clock::time_point time;
  std::string_view call;  // as gRPC names it; from the table of methods, which lives long enough
  std::string user;       // empty: nobody was logged in
  std::string address;
  std::string certificate_name;
  std::string keys;  // the call's subject: a key, a range or a name; never a value or a password
  Status result;
};

// Writes on its own thread, so it never delays a call. All functions are thread-safe. If the disk
// is too slow, lines are dropped, and the log says how many.
class AuditLog {
 public:
  // Opens the file to append to it, or creates it, readable only by its owner. If the file is
  // renamed, as logrotate does, the next line goes to a new file. Returns kIoError if the file
  // can't be opened now; later errors are logged.
  static StatusOr<std::unique_ptr<AuditLog>> Open(const std::string& path, AuditLevel level,
                                                  NodeId member);
  ~AuditLog();  // Writes the lines that still wait.

  AuditLevel level() const { return level_; }
  void Add(AuditEntry entry);
  // Returns how many lines were dropped since the start.
  uint64_t dropped() const { return dropped_.load(); }

 private:
  AuditLog(std::string path, AuditLevel level, NodeId member, int file);

  void Run();
  void Reopen();
  std::string Line(const AuditEntry& entry) const;

  const std::string path_;
  const AuditLevel level_;
  const NodeId member_;
  std::atomic<uint64_t> dropped_{0};
  Mailbox<AuditEntry> mailbox_;

  // Used by the thread only.
  int file_;
  uint64_t dropped_told_ = 0;
  bool failing_ = false;  // a failure to write was already reported
  std::thread thread_;    // last: it uses all of the above
};

}  // namespace raftkv::server
