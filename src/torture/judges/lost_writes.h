// Counts the acknowledged writes of the clients, and those of them that the store lost.
#pragma once

#include <cstdint>
#include <string>

#include "check/history.h"
#include "torture/judges/store_history.h"

namespace raftkv::torture {

// A write is a put, or a delete that removed a key. A transaction may make several.
struct WriteCount {
  uint64_t acknowledged = 0;
  uint64_t lost = 0;
  std::string first_lost;  // describes its operation
};

// A write is lost if `history` covers its revision and lacks it, or if a write that began after its
// answer got no higher revision: the store then went back to before it.
WriteCount CountWrites(const StoreHistory& history, const check::History& operations);

}  // namespace raftkv::torture
