// Keeps a member that lost its data directory from coming back as if it were new.
//
// Raft relies on every member remembering what it stored and for whom it voted. A member with an
// empty directory can't tell whether it is new or has lost everything. If it lost everything and
// voted again under its old id, acknowledged writes could be lost.
//
// So a member of a new cluster creates its database only after every other member has answered one
// question: "Have you started, and by which data directory do you know me?" Each data directory has
// a random id for this. A member that has started names the directories that the others had when it
// started. If it names a different directory for the asking member, that member has lost its
// directory and refuses to start.
//
// Why this is enough: say member X stored or voted something for member Y, and then lost its
// directory. Y had started before that, so Y knows X by the old directory. X waits for Y's answer,
// for as long as it takes, and then refuses. docs/internals/durability.md says what the operator does.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>

#include <rocksdb/env.h>

#include "common/status.h"
#include "common/types.h"

namespace raftkv::wal {

// The name of the record in the data directory.
inline constexpr char kFirstStartFile[] = "first-start";

// Says that a member may have a backup to restore, and will not begin empty (start/decide_restore.h).
struct RestoreOffer {
  uint64_t history = 0;  // of the database that it has prepared; 0: it has none yet
  std::string note;      // what it does, for the others' logs

  bool operator==(const RestoreOffer&) const = default;
};

struct FirstStartAnswer {
  uint64_t directory = 0;        // the id of the answering member's data directory; 0: it has none
  bool started = false;          // it has created its database, or is about to
  uint64_t asker_directory = 0;  // if started: by which directory it knows the asker; 0: by none
  std::optional<RestoreOffer> restore = {};

  bool operator==(const FirstStartAnswer&) const = default;
};

// Records the other members' answers, and answers their questions. Thread-safe.
class FirstStart {
 public:
  // Reads the record at `path`, or makes one for a new data directory with the id `new_directory`
  // (random, not 0). `others` are the other members of the new cluster. Returns kCorruption when
  // the record is damaged. `env` is as in store::EngineOptions.
  static StatusOr<std::unique_ptr<FirstStart>> Open(const std::string& path,
                                                    const std::set<NodeId>& others,
                                                    uint64_t new_directory,
                                                    rocksdb::Env* env = nullptr);
  // Opens the record of a member that has a database. There may be no record at `path`, because a
  // member that joined later, or was restored from a backup, knows nobody's directory.
  static StatusOr<std::unique_ptr<FirstStart>> OfStarted(const std::string& path,
                                                         rocksdb::Env* env = nullptr);

  // Returns what this member answers to `asker`.
  FirstStartAnswer Answer(NodeId asker) const;
  // Adds `offer` to the answers until this member starts. It is not stored.
  void SetOffer(const std::optional<RestoreOffer>& offer);
  // Takes the answer of the member `from`. If it was the last one missing, the record then says
  // durably that this member starts. Returns kFailedPrecondition if `from` has started and knows
  // this member by another directory; this member must not start then.
  Status Take(NodeId from, const FirstStartAnswer& answer);

  // Returns whether every other member has answered, so that the database may be created.
  bool may_start() const;
  // Returns the members whose answers are missing.
  std::set<NodeId> missing() const;
  // Returns the directories of all first members, or nothing unless all are known.
  std::map<NodeId, uint64_t> Directories(NodeId self) const;

 private:
  struct Record {
    uint64_t directory = 0;
    bool started = false;
    std::map<NodeId, uint64_t> others;  // the directory of each; 0: has not answered
  };

  FirstStart(std::string path, rocksdb::Env* env) : path_(std::move(path)), env_(env) {}
  static StatusOr<Record> Read(const std::string& path, rocksdb::Env* env);
  // Call these with the mutex held, or before any other thread can use this object.
  bool HasAllAnswers() const;
  Status StartIfComplete();
  Status Write(const Record& record) const;

  const std::string path_;
  rocksdb::Env* const env_;
  mutable std::mutex mutex_;
  Record record_;
  std::optional<RestoreOffer> offer_;
};

}  // namespace raftkv::wal
