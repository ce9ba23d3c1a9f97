#include "common/standard_streams.h"

#include <unistd.h>

#include <cstdio>
#include <cstdlib>

namespace raftkv {
namespace {

// Some libraries open files of their own before main is called. This section of a program is run
// before they are.
__attribute__((section(".preinit_array"),
               used)) void (*before_all_libraries)() = OpenStandardStreams;

}  // namespace

void OpenStandardStreams() {
  constexpr int kStandardStreams = 3;
  // A new file gets the lowest free number. Those that fill a gap stay open for good.
  for (int stream = 0; stream < kStandardStreams; ++stream) {
    // Avoid fopen if the stream is open. It allocates, so jemalloc would start before the
    // environment is set up, and ignore MALLOC_CONF.
    if (dup2(stream, stream) == stream) continue;
    if (std::fopen("/dev/null", "r") == nullptr) {
      std::perror("can't open /dev/null in place of a standard stream");
      std::_Exit(1);
    }
  }
}

}  // namespace raftkv
