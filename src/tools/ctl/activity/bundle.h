// Implements `doctor --bundle`, which puts all that a cluster can tell about itself into one file.
#pragma once

#include <string>

#include "tools/ctl/commands.h"

namespace raftkv::tools::ctl {

// Works like RunDoctor, and also fails if the file can't be written.
int RunDoctorWithBundle(Client* client, const Output& output, bool as_json, const std::string& path,
                        bool names_keys);

}  // namespace raftkv::tools::ctl
