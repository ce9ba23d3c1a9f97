// Carries out an operator's choice, until the nodes that it concerns serve again. raftkvctl and the
// simulator's operators both run it, so it has no clock and no files of its own.
#pragma once

#include <string>

#include "start/choices.h"

namespace raftkv::start {

// Leads to the node on whose machine the operator works.
class Door {
 public:
  virtual ~Door() = default;

  // Returns the node's response, or one with an error of its own. It sets the request's id.
  virtual RecoverResponse Ask(RecoverRequest request) = 0;
  virtual void Pause(int64_t ms) = 0;
  virtual int64_t SteadyMs() = 0;
  virtual void OnStepDone(const RecoverRequest& step, const std::string& report) = 0;
  virtual void OnProgress(const raftkvpb::Situation& situation) = 0;
};

// Asks for a survey, and repeats that for a few seconds while the cluster is busy.
StatusOr<raftkvpb::Situation> LookAround(Door* door, const RecoverRequest& wish);

struct Outcome {
  bool is_done = false;
  raftkvpb::Situation situation;  // the last one; empty if the choice awaits no node
};

// Goes on with each later choice that loses no more than `agreed` does. Fails if the first step is refused.
StatusOr<Outcome> CarryOut(Door* door, const Choice& agreed, const RecoverRequest& wish);

}  // namespace raftkv::start
