// Writes log entries and positions briefly.
#pragma once

#include <cstdint>

#include "raft/message.h"

namespace raftkv::raft {

inline LogPosition Pos(uint64_t index, uint64_t term) { return {Index(index), Term(term)}; }

inline Entry At(uint64_t index, uint64_t term) { return {Index(index), Term(term), {}, nullptr}; }

}  // namespace raftkv::raft
