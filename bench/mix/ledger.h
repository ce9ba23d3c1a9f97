// Checks that no acknowledged write and no watch event is lost. It does no I/O and reads no clock.
//
// One watch on each resource tells the ledger what happened. Its events must form an unbroken
// chain, and match the acknowledged writes one to one. Lists and other watches are then compared
// with the state that these events produce.
#pragma once

#include <cstdint>
#include <deque>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "bench/mix/objects.h"
#include "bench/schedule.h"

namespace raftkv::bench::mix {

// Summarizes all objects of a resource at one revision.
struct Digest {
  int64_t revision = 0;
  int64_t count = 0;
  uint64_t sum = 0;  // of a hash of each version

  void Add(const Version& version);
  void Apply(const Event& event);
};

// Not thread-safe.
class Ledger {
 public:
  // Records an object that was written before the watches began.
  void Loaded(Resource resource, const Version& version);
  // Records a put or a delete. Its event may come before or after this.
  void Acknowledged(Resource resource, const Version& version);
  // Records an attempt that has failed, and so may take effect once or never.
  void OutcomeUnknown(Resource resource, uint32_t number, uint64_t stamp);
  // Allows an object of kEvents to vanish from `time` on.
  void MayExpire(uint32_t number, Clock::time_point time);
  // Records the next event of the resource's watch.
  void Watched(Resource resource, const Event& event, Clock::time_point now);
  // Checks a read of an object that nobody was writing.
  void Read(Resource resource, const Version& acknowledged, const Version& found);
  // Records what a list or another watch has shown. `who` names it in a problem.
  void Saw(Resource resource, const Digest& digest, std::string who);
  void Report(std::string problem);
  // Makes the remaining checks, once writes have ended and the watches had time to reach `revision`.
  void Finish(int64_t revision);

  // Returns the revision of the resource's last event, or else that of the load.
  int64_t position(Resource resource) const;
  // Returns the revision up to which every revision has had an event.
  int64_t complete_revision() const { return complete_revision_; }
  uint64_t expired() const { return expired_; }
  // Returns the first problems only, since one fault can cause millions.
  const std::vector<std::string>& problems() const { return problems_; }

 private:
  // Deques, because growing a large vector would pause the thread that times the writes.
  struct Account {
    std::deque<Version> objects;              // by number; all zero if absent
    std::deque<Digest> digests = {Digest()};  // after the load, and after each event
    std::set<Version> only_acknowledged;
    std::set<Version> only_watched;
    std::multiset<std::pair<uint32_t, uint64_t>> unknown;  // numbers and stamps

    Version& At(uint32_t number);
  };
  struct Sighting {
    Resource resource;
    Digest digest;
    std::string who;
  };

  void Report(Resource resource, const Version& version, std::string_view what);
  void NoteRevision(int64_t revision);
  void Check(const Sighting& sighting);

  PerResource<Account> accounts_;
  std::deque<Clock::time_point> expiries_;  // by number
  std::deque<Sighting> sightings_;
  int64_t loaded_revision_ = 0;
  int64_t complete_revision_ = 0;
  std::set<int64_t> revisions_ahead_;  // of complete_revision_
  uint64_t expired_ = 0;
  std::vector<std::string> problems_;
};

}  // namespace raftkv::bench::mix
