// Prints what `raftkvctl recover` has found.
#pragma once

#include <nlohmann/json.hpp>
#include <string>

#include "start.pb.h"

namespace raftkv::tools::ctl {

// Returns what each member and the backup have, and what that means.
std::string DescribeSituation(const raftkvpb::Situation& situation);
std::string DescribeChoices(const raftkvpb::Situation& situation);
std::string DescribeEffects(const raftkvpb::Situation::Choice& choice, const std::string& indent);

nlohmann::ordered_json SituationAsJson(const raftkvpb::Situation& situation);

}  // namespace raftkv::tools::ctl
