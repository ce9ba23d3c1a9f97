// Says what has happened to a cluster, and what an operator can do about it. It is a pure function of what
// the nodes have decided for themselves (decide.h), so it offers only what they will accept.
#pragma once

#include "start/survey.h"

namespace raftkv::start {

// `wish` is the request for the survey. Fails only if that asks for a single choice, which is refused.
StatusOr<raftkvpb::Situation> Assess(Survey survey, const RecoverRequest& wish);

RecoverResponse ResponseToSurvey(Survey survey, const RecoverRequest& wish);

}  // namespace raftkv::start
