// Draws an illegal history as a picture.
#pragma once

#include <string>

#include "check/checker.h"
#include "check/history.h"

namespace raftkv::check {

// Returns a self-contained HTML page. For each violation, it shows the nearby operations on the
// same keys, with a row for each client and a bar for each operation. The operations that make up
// the violation are marked.
std::string Picture(const History& history, const CheckReport& report, const std::string& title);

// Escapes the characters of `text` that have a meaning in HTML.
std::string EscapeHtml(const std::string& text);

}  // namespace raftkv::check
