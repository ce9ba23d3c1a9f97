#include "server/net/header_guard.h"

#include <dlfcn.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <memory>

#include "common/log.h"
#include "common/log_pause.h"

namespace raftkv::server {
namespace {

constexpr uint8_t kHeadersFrame = 1;
constexpr uint8_t kContinuationFrame = 9;

struct Guarded {
  uint64_t socket = 0;  // the kernel's own number for it, never used again; 0: none
  HeaderMeter meter;
};

// By descriptor. Only whoever reads from a connection uses its entry, and before that the thread
// that accepted it. Blocks are made when they are needed and stay.
constexpr size_t kBlockSize = 1024;
constexpr size_t kBlocks = 1024;
using Block = std::array<Guarded, kBlockSize>;
std::array<std::atomic<Block*>, kBlocks> blocks;

Guarded* Find(int descriptor) {
  const size_t block = static_cast<size_t>(descriptor) / kBlockSize;
  if (block >= kBlocks) return nullptr;
  Block* const found = blocks[block].load(std::memory_order_acquire);
  return found == nullptr ? nullptr : &(*found)[static_cast<size_t>(descriptor) % kBlockSize];
}

uint64_t SocketOf(int descriptor) {
  uint64_t cookie = 0;
  socklen_t size = sizeof(cookie);
  return getsockopt(descriptor, SOL_SOCKET, SO_COOKIE, &cookie, &size) == 0 ? cookie : 0;
}

void LogEnd() {
  static LogPause log_pause;
  if (log_pause.Over()) {
    LogWarning("ended a connection: the metadata of a request is longer than {} bytes",
               kHeaderBytesMax);
  }
}

// False when the connection must end.
bool Check(int descriptor, const msghdr& message, size_t received) {
  Guarded* const guarded = Find(descriptor);
  if (guarded == nullptr || guarded->socket == 0) return true;
  for (size_t i = 0; i < message.msg_iovlen && received > 0; ++i) {
    const size_t size = std::min(received, message.msg_iov[i].iov_len);
    received -= size;
    if (guarded->meter.Read(static_cast<const uint8_t*>(message.msg_iov[i].iov_base), size)) {
      continue;
    }
    // Nobody tells when a connection is closed: its number may be another's by now, on which
    // something else is spoken.
    const bool is_same = SocketOf(descriptor) == guarded->socket;
    guarded->socket = 0;
    if (!is_same) return true;
    LogEnd();
    return false;
  }
  return true;
}

void FreeMeter(void*, void* meter, CRYPTO_EX_DATA*, int, long, void*) {  // NOLINT: OpenSSL's types
  delete static_cast<HeaderMeter*>(meter);
}

// Does the same for bytes that arrived in TLS. Each connection's meter is deleted with its SSL
// object.
bool CheckInTls(SSL* ssl, const void* data, size_t size) {
  static const int index = SSL_get_ex_new_index(0, nullptr, nullptr, nullptr, FreeMeter);
  auto* meter = static_cast<HeaderMeter*>(SSL_get_ex_data(ssl, index));
  if (meter == nullptr) {
    auto made = std::make_unique<HeaderMeter>();
    if (SSL_set_ex_data(ssl, index, made.get()) != 1) return false;
    meter = made.release();
  }
  if (meter->Read(static_cast<const uint8_t*>(data), size)) return true;
  LogEnd();
  return false;
}

}  // namespace

bool HeaderMeter::Read(const uint8_t* data, size_t size) {
  while (size > 0) {
    if (skip_ > 0) {
      const auto skipped = static_cast<uint32_t>(std::min<size_t>(skip_, size));
      skip_ -= skipped;
      data += skipped;
      size -= skipped;
      continue;
    }
    frame_[frame_size_++] = *data++;
    --size;
    if (frame_size_ < frame_.size()) continue;
    frame_size_ = 0;
    skip_ = static_cast<uint32_t>(frame_[0] << 16 | frame_[1] << 8 | frame_[2]);
    if (frame_[3] == kHeadersFrame) header_bytes_ = 0;
    if (frame_[3] == kHeadersFrame || frame_[3] == kContinuationFrame) header_bytes_ += skip_;
    if (header_bytes_ > kHeaderBytesMax) return false;
  }
  return true;
}

void GuardHeaders(int descriptor) {
  const size_t block = static_cast<size_t>(descriptor) / kBlockSize;
  if (block >= kBlocks) return;
  if (blocks[block].load() == nullptr) {
    auto made = std::make_unique<Block>();
    Block* nobody = nullptr;
    if (blocks[block].compare_exchange_strong(nobody, made.get())) made.release();
  }
  *Find(descriptor) = {SocketOf(descriptor), HeaderMeter()};
}

}  // namespace raftkv::server

// gRPC has no place to look at what it receives. So it calls this function in the place of libc's,
// as it calls an allocator that is linked in in the place of libc's malloc.
extern "C" ssize_t recvmsg(int descriptor, msghdr* message, int flags) {
  using Function = ssize_t (*)(int, msghdr*, int);
  static const auto original = reinterpret_cast<Function>(dlsym(RTLD_NEXT, "recvmsg"));
  const ssize_t size = original(descriptor, message, flags);
  // With flags something else is asked for than the next bytes.
  if (size <= 0 || flags != 0) return size;
  if (raftkv::server::Check(descriptor, *message, static_cast<size_t>(size))) return size;
  errno = ECONNRESET;
  return -1;
}

// Replaces OpenSSL's function, because bytes that arrive in TLS can be checked only after OpenSSL
// has decrypted them. For servers, only gRPC calls it: HTTP/1 is read with SSL_read_ex.
extern "C" int SSL_read(SSL* ssl, void* buffer, int room) {
  using Function = int (*)(SSL*, void*, int);
  static const auto original = reinterpret_cast<Function>(dlsym(RTLD_NEXT, "SSL_read"));
  const int size = original(ssl, buffer, room);
  if (size <= 0 || SSL_is_server(ssl) == 0) return size;
  if (raftkv::server::CheckInTls(ssl, buffer, static_cast<size_t>(size))) return size;
  ERR_raise(ERR_LIB_SSL, SSL_R_LENGTH_TOO_LONG);
  return -1;
}
