// Turns the texts of errors from other processes into reasons. etcd's protocol has only a code and a
// text for an error, so this is the one place that searches messages.
#pragma once

#include <string_view>

#include "common/errors/reason.h"

namespace raftkv {

// Returns the reason of the first known text in `message`, which may have context around it, or kNone.
Reason ReasonOfText(std::string_view message);

// Returns the text by which other processes know `reason`, or "" if it has none.
std::string_view TextOfReason(Reason reason);

}  // namespace raftkv
