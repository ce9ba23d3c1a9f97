// Keeps client sessions. They ensure that a write that is sent again is applied once and gets its
// first answer (Raft thesis, section 6.3). Sessions are stored on disk; memory holds only the
// changes of one batch.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include "common/status.h"
#include "store/engine/engine.h"
#include "store/live/live_index.h"
#include "store/records/command.h"
#include "store/records/mvcc.h"
#include "store/records/session.h"
#include "store/records/session_limits.h"

namespace raftkv::store {

// The size of the largest answer that a session keeps. A larger answer is not kept, and a repeated
// write then gets ErrSessionAnswerTooLarge. So sessions take at most this size times their number
// on disk.
inline constexpr size_t kSessionAnswerBytesMax = 64 << 10;

// How many expired sessions one command removes at most: more than it can create, so that the table
// shrinks, and few, so that no command takes long.
inline constexpr int kSessionsExpiredMax = 8;

// The apply thread owns this object. Everything it decides follows from the commands alone, because
// its clock is the highest time that a leader has stamped, never this node's own.
class SessionTable {
 public:
  // `index` is as in unversioned_records.h; Flush keeps it up to date.
  SessionTable(rocksdb::DB* db, FamilyHandle kv, LiveIndex* index)
      : db_(db), kv_(std::move(kv)), index_(index) {}

  // Says what to do with a command.
  struct Verdict {
    Status refused;                       // if not OK, this is the answer; nothing is applied
    std::optional<SessionRecord> answer;  // if set, the stored answer to this write
  };

  // Expires sessions, then looks up `session` of `user` (empty: authentication is off) at the state
  // machine's clock `now_ms`. `sessions` is the number of sessions and is kept up to date. `limits`
  // may differ from one command to the next. After the limits were lowered, existing sessions stay
  // until they expire, and no new session is accepted until enough are gone. Each command removes
  // at most kSessionsExpiredMax expired sessions. A user can't use another user's session. Aborts
  // on a RocksDB error or a damaged record.
  Verdict Admit(const SessionRef& session, const std::string& user, const SessionLimits& limits,
                uint64_t now_ms, uint64_t* sessions);

  // Stores the answer to a command that Admit let through, and fills in its user, sequence and
  // time.
  void Store(const SessionRef& session, const std::string& user, uint64_t now_ms,
             SessionRecord answer, uint64_t* sessions);

  // Adds the changes to `batch`, and forgets them.
  void Flush(Index applied, rocksdb::WriteBatch* batch);

 private:
  std::optional<SessionRecord> Find(const std::string& client);
  void Touch(const std::string& client, SessionRecord* record, uint64_t now_ms);
  void Expire(uint64_t ttl_ms, uint64_t now_ms, uint64_t* sessions);
  // Returns the session time key that sorts first, including this batch's changes, or an empty
  // string if there is none.
  std::string OldestTimeKey();

  rocksdb::DB* db_;
  FamilyHandle kv_;
  LiveIndex* index_;

  // Changes in the current batch: sessions (none: removed), and time keys (false: removed).
  std::map<std::string, std::optional<SessionRecord>> changed_;
  std::map<std::string, bool> changed_times_;
  // No time key sorts before this one, which belongs to the second `floor_ms_`. This only saves
  // work: without it, each command would search past the index entries that earlier ones deleted.
  // The key never has to move back, because new keys are of the clock's current second or later,
  // and the clock does not go back.
  std::string floor_ = SessionTimeKey(0, "");
  uint64_t floor_ms_ = 0;
};

}  // namespace raftkv::store
