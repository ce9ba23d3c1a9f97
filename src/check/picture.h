// An illegal history as a picture.
#pragma once

#include <string>

#include "check/checker.h"
#include "check/history.h"

namespace raftkv::check {

// One HTML page that needs nothing else: for each violation the operations on its keys around it,
// a row a client and a bar an operation, those that make up the violation marked.
std::string Picture(const History& history, const CheckReport& report, const std::string& title);

// Returns `text` with the characters escaped that have a meaning in HTML.
std::string EscapeHtml(const std::string& text);

}  // namespace raftkv::check
