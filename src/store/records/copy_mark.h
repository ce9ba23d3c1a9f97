// Encodes and decodes the records of an unfinished copy of another cluster. After the header that all
// records have (mvcc.h):
//
//   "i"             the mark: varint source, varint revision, varint number of parts, and the byte 1
//                   if the copy is read-only
//   "i" number(4)   a part of the next revision: raftkvpb.CopiedRevision
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/status.h"

namespace raftkv::store {

struct CopyMark {
  uint64_t source = 0;  // the other cluster's id
  // How far the copy has come. If the store is further, a client has written to it.
  int64_t revision = 0;
  uint32_t parts = 0;
  bool is_read_only = false;
};

std::string CopyMarkKey();
std::string EncodeCopyMark(const CopyMark& mark);
StatusOr<CopyMark> DecodeCopyMark(std::string_view key, std::string_view bytes);

std::string CopyPartKey(uint32_t number);

}  // namespace raftkv::store
