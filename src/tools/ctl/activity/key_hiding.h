// Takes the names of keys out of a bundle. They may be secrets, such as the ids of sessions.
#pragma once

#include <nlohmann/json.hpp>

namespace raftkv::tools::ctl {

// Replaces each part of a key by a hash, in the fields that MessageJson makes and in log lines. Equal
// parts get equal hashes within one call. A few first folders stay if they are plain words, and so does the
// kind of resource below /registry/.
void HideKeyNames(nlohmann::ordered_json* bundle);

}  // namespace raftkv::tools::ctl
