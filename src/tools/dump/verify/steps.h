// Runs work in steps, so that a crash in one step does not hide what the others find.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "common/status.h"
#include "tools/dump/report.h"
#include "tools/dump/verify/findings.h"

namespace raftkv::tools::dump {

struct Step {
  std::string name;  // "reading the log"
  // Runs in a child process, which the steps share until one of them crashes. Returns whether it
  // succeeded.
  std::function<bool(Findings*)> run;
};

// Does the steps in order and shows what they find. A crash is one more problem, and the next step
// goes on in a new child. If the first step fails or crashes, the others are left out. Returns
// kIoError when no child can be started.
Status RunSteps(const std::vector<Step>& steps, uint64_t shown_max,
                const std::function<void(const Json&)>& show);

}  // namespace raftkv::tools::dump
