// Keeps a program from writing over what it reads.
#pragma once

#include <filesystem>
#include <string>
#include <vector>

#include "common/status.h"

namespace raftkv {

// Returns kInvalidArgument if the file `output` exists, and is one of `inputs` or lies in one of them,
// by whatever name. Inputs that don't exist are passed over. `flag` is the one that names the output.
inline Status CheckKeepsInputs(const std::string& flag, const std::string& output,
                               const std::vector<std::string>& inputs) {
  std::error_code error;
  if (!std::filesystem::is_regular_file(output, error)) return Status::Ok();
  for (auto path = std::filesystem::canonical(output, error); path.has_relative_path();
       path = path.parent_path()) {
    for (const std::string& input : inputs) {
      if (!std::filesystem::equivalent(path, input, error)) continue;
      return InvalidArgument(flag + " " + output + " would overwrite the input " + input +
                             "; name another file");
    }
  }
  return Status::Ok();
}

}  // namespace raftkv
