// Keeps the events of all keys, revision by revision, as one watch reported them. The events of
// every other watch are compared with these.
#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <unordered_set>
#include <vector>

#include "check/history.h"
#include "rpc.pb.h"

namespace raftkv::torture {

// Describes what a put wrote to a key, or that a delete removed it.
struct KeyVersion {
  bool is_delete = false;
  std::string key;
  std::string value;
  int64_t create_revision = 0;  // 0 for a delete, like `version` and `lease`
  int64_t mod_revision = 0;
  int64_t version = 0;
  int64_t lease = 0;

  bool operator==(const KeyVersion&) const = default;
};

KeyVersion VersionOf(const mvccpb::KeyValue& kv, bool is_delete);

// Holds a version that is kept in a VersionPool, where equal versions have the same address.
struct SeenVersion : KeyVersion {
  // When the first client heard of this version, by NowNs().
  int64_t seen_ns = 0;
};

// Keeps each version once, however many watches report it. Thread-safe; the versions live as long
// as the pool.
class VersionPool {
 public:
  // Returns the pool's copy of `version`. `now_ns` is when the version was received.
  const SeenVersion* Keep(KeyVersion version, int64_t now_ns);

 private:
  struct Hash {
    size_t operator()(const SeenVersion& version) const;
  };
  struct Equal {
    bool operator()(const SeenVersion& a, const SeenVersion& b) const {
      return static_cast<const KeyVersion&>(a) == b;
    }
  };

  std::mutex mutex_;
  std::unordered_set<SeenVersion, Hash, Equal> versions_;
};

struct Event {
  const SeenVersion* now = nullptr;
  const SeenVersion* before = nullptr;  // prev_kv; null: there was none

  bool operator==(const Event&) const = default;
};

// Returns the events of a response, in its order.
std::vector<Event> EventsOf(const etcdserverpb::WatchResponse& response, VersionPool* pool,
                            int64_t now_ns);

// Returns a text such as: put "key" = "value" at revision 7
std::string Describe(const KeyVersion& version);

// Holds all events of the watched keys from revision `first` to `last`, with the previous versions.
struct StoreHistory {
  int64_t first = 1;
  int64_t last = 0;
  std::vector<Event> events;
};

// Maps each key to its current version while a history is replayed.
using KeyState = std::map<std::string, const SeenVersion*>;

// Applies one event.
void Apply(const Event& event, KeyState* state);

// Returns why no store can have this history; empty if one can. No key may exist before it.
std::string WrongWith(const StoreHistory& history);

// Returns the first event that only one of two histories has, or has elsewhere; empty if they are
// equal.
std::string DifferenceOf(const StoreHistory& a, const StoreHistory& b);

// Returns a key in which `range`, a read of all keys, differs from `state`; empty if there is none.
std::string DifferenceOf(const KeyState& state, const etcdserverpb::RangeResponse& range);

// Returns a write that was acknowledged by the end of the history and is not in it; empty if there
// is none. Every value must have been written once only.
std::string MissingWrite(const StoreHistory& history, const check::History& operations);

}  // namespace raftkv::torture
