// Finds the member that a word on the command line means: a name, or an id in hexadecimal (as the
// tools print it) or in decimal (as JSON and metrics have it).
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "common/status.h"
#include "rpc.pb.h"
#include "tools/client/client.h"
#include "tools/ctl/commands.h"

namespace raftkv::tools::ctl {

inline constexpr const char* kMemberArgumentHelp =
    "The member's name, or its id: hexadecimal, or decimal as in JSON";

// Returns whether the server has left out names and peer URLs, because the client has not logged in.
bool AreNamesHidden(const etcdserverpb::MemberListResponse& list);

// A member's hexadecimal id always means that member. A hexadecimal number that fits no member is
// returned as an id too, for the server to judge. Returns kInvalidArgument if `word` fits none or
// several. Of several, one at `successor_urls` does not count: it replaces its namesake.
StatusOr<uint64_t> ChooseMember(const etcdserverpb::MemberListResponse& list,
                                const std::string& word,
                                const std::vector<std::string>& successor_urls = {});

// Calls `run` with the id that `word` means, or prints why there is none. Returns the exit code.
int WithMember(Client* client, const Output& output, const char* command, const std::string& word,
               const std::function<int(uint64_t)>& run,
               const std::vector<std::string>& successor_urls = {});

}  // namespace raftkv::tools::ctl
