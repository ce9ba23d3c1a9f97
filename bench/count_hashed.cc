// bench/counts preloads this library into programs. It adds the number of bytes that they hash with
// OpenSSL to the 64-bit counter in the file that COUNT_HASHED names.
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>
#include <cstdlib>

namespace {

uint64_t& MapCounter() {
  const char* const path = std::getenv("COUNT_HASHED");
  const int fd = path == nullptr ? -1 : open(path, O_RDWR | O_CLOEXEC);
  void* const counter = mmap(nullptr, sizeof(uint64_t), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (counter == MAP_FAILED) std::abort();
  close(fd);
  return *static_cast<uint64_t*>(counter);
}

}  // namespace

// NOLINTNEXTLINE(readability-identifier-naming): this is OpenSSL's name
extern "C" int EVP_DigestUpdate(void* context, const void* data, size_t bytes) {
  static const auto real =
      reinterpret_cast<decltype(&EVP_DigestUpdate)>(dlsym(RTLD_NEXT, "EVP_DigestUpdate"));
  static const std::atomic_ref<uint64_t> counter(MapCounter());
  counter += bytes;
  return real(context, data, bytes);
}
