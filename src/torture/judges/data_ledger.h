// Knows what each preloaded key must hold. The values are too large for the history, so they are
// computed from the seed, the key and a version, and only the version is kept.
#pragma once

#include <cstdint>
#include <mutex>
#include <string>
#include <vector>

#include "rpc.pb.h"
#include "torture/options.h"

namespace raftkv::torture {

struct DataReport {
  uint64_t keys = 0;
  uint64_t bytes = 0;              // of the values that were preloaded
  uint64_t acknowledged = 0;       // puts, with those of the preload
  uint64_t lost = 0;               // those of them that a member had lost or damaged
  bool is_checked = false;         // every key was read from every member at the end
  std::vector<std::string> wrong;  // the first few findings
};

// Keys are numbered from 0. Thread-safe, but each key must have one writer at a time.
class DataLedger {
 public:
  DataLedger(const Options& options, std::string prefix);

  size_t size() const { return entries_.size(); }
  // Keys sort as their numbers do.
  std::string Key(size_t key) const;
  std::string Value(size_t key, uint32_t version) const;

  // Returns a version that the key has not had. The preload writes version 0.
  uint32_t NextVersion(size_t key);
  void OnAcknowledged(size_t key, uint32_t version, int64_t revision);
  // Notes a put that may take effect at any time, or never.
  void OnUnanswered(size_t key, uint32_t version);
  // Judges what `endpoint` had under the key; null: nothing. A write counts as lost only once,
  // however many members lack it.
  void Judge(size_t key, const mvccpb::KeyValue* found, const std::string& endpoint);

  // Returns all but `bytes` and `is_checked`.
  DataReport report() const;

 private:
  struct Entry {
    uint32_t newest = 0;  // the last version that was sent
    uint32_t acknowledged = 0;
    int64_t revision = 0;  // of `acknowledged`
    bool is_lost = false;
    std::vector<uint32_t> unanswered;
  };

  // Returns why the key can't hold `found`; empty if it can.
  std::string WrongWith(size_t key, const mvccpb::KeyValue* found) const;

  const uint64_t seed_;
  const ValueSizes sizes_;
  const std::string prefix_;
  mutable std::mutex mutex_;
  std::vector<Entry> entries_;
  DataReport report_;
};

}  // namespace raftkv::torture
