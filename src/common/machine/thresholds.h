// Lets tests send tiny requests down the paths that are meant for large ones.
#pragma once

#include <cstddef>
#include <cstdlib>

namespace raftkv {

// Returns the size from which work is spilled, sliced or paged. No answer may depend on it, which
// tests/e2e/compare checks by setting RAFTKV_TINY_THRESHOLDS for some of its nodes.
inline size_t Threshold(size_t usual, size_t tiny) {
  static const bool is_tiny = std::getenv("RAFTKV_TINY_THRESHOLDS") != nullptr;
  return is_tiny ? tiny : usual;
}

}  // namespace raftkv
