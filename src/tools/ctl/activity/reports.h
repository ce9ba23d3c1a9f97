// Runs the subcommands that ask who does what. Each prints, and returns the exit code.
#pragma once

#include <cstdint>
#include <string>

#include "activity.pb.h"
#include "tools/ctl/subcommands.h"
#include "tools/support/event_text.h"

namespace raftkv::tools::ctl {

// recent_reports.cc
int RunSlow(const Subcommands::Context& context, int64_t since_ms);
int RunClients(const Subcommands::Context& context);
int RunEvents(const Subcommands::Context& context, const EventFilter& filter);
// usage_report.cc
int RunUsage(const Subcommands::Context& context, const raftkvpb::SpaceRequest& request,
             int64_t since_ms);
// locks_report.cc
int RunLocks(const Subcommands::Context& context, const std::string& prefix);

}  // namespace raftkv::tools::ctl
