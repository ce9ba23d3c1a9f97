// Gives a distribution's RocksDB our CRC-32C, which uses the processor's instruction.
//
// Distributions build RocksDB for the oldest x86 processors, so it computes the checksums of the WAL
// and of blob files from tables, which is far slower. The linker prefers this definition to
// the library's. Where it does not, only the speed differs.
#include <cstddef>
#include <cstdint>

#include "common/crc32c.h"

namespace rocksdb::crc32c {

__attribute__((visibility("default"))) uint32_t Extend(uint32_t crc, const char* data,
                                                       size_t size) {
  return raftkv::ExtendCrc32c(crc, {data, size});
}

}  // namespace rocksdb::crc32c
