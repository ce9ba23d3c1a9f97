// Asks glibc's allocator how much it has given out.
#pragma once

#include <malloc.h>

#include <cstddef>

namespace raftkv {

inline size_t HeapBytesInUse() {
#if __GLIBC_PREREQ(2, 33)
  const auto heap = mallinfo2();
#else
  const auto heap = mallinfo();
#endif
  return heap.uordblks + heap.hblkhd;
}

}  // namespace raftkv
