// Describes a cluster whose speed is to be simulated: its members, the distances between them, what
// their work costs, and their clients. bench/regions writes scenarios (docs/operate/sizing.md).
#pragma once

#include <cstdint>
#include <istream>
#include <string>
#include <vector>

#include "common/status.h"

namespace raftkv::sim {

// Says how long each kind of work takes, in microseconds. All costs except `sync` are processor
// time.
struct Costs {
  double request = 0;  // to receive a client's request, and to answer it
  double entry = 0;    // to log an entry, and to apply it
  double copy = 0;     // to send an entry to one more member
  double message = 0;  // to send or to receive a message
  double sync = 0;
};

// Describes clients that are next to one member and all do the same.
struct ClientGroup {
  size_t member = 0;
  bool writes = true;  // false: they make linearizable reads
  size_t clients = 0;  // each sends its next request when it has an answer
  double rate = 0;     // further requests a second, which don't wait for answers
};

// Describes one simulation. Members are numbered from 0. Member 0 leads at first.
struct Scenario {
  uint64_t seed = 0;
  std::vector<std::vector<double>> round_trip_ms;  // between each two members
  size_t learners = 0;                             // how many of the last members don't vote
  Costs costs;
  std::vector<ClientGroup> groups;
  double warmup_seconds = 0;
  double seconds = 0;
  std::vector<size_t> failing;  // these members vanish after the warm-up
};

// Holds what one group of clients saw after the warm-up.
struct GroupResult {
  std::vector<uint64_t> latencies_us;  // one for each request that succeeded
  uint64_t gap_us = 0;                 // the longest time in which no request succeeded
};

// Reads a JSON object with all fields of a Scenario. Returns kInvalidArgument if one is wrong.
StatusOr<Scenario> ReadScenario(std::istream& in);

// Returns a JSON list, with the same names for the figures as raftkv-bench has.
std::string ResultsAsJson(std::vector<GroupResult> results, double seconds);

}  // namespace raftkv::sim
