// Reads and writes the bytes of a connection, with or without TLS. No function blocks.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "rpc/byte_queue.h"
#include "rpc/slot.h"
#include "tls/certificate_files.h"
#include "tls/credentials.h"

namespace raftkv::rpc {

// HTTP/2 begins so (RFC 9113, 3.4), and no request of HTTP/1 does.
inline constexpr std::string_view kHttp2Start = "PRI ";

class ByteStream {
 public:
  // The minimum size of the buffer for Read. With a smaller one, OpenSSL could keep bytes that
  // poll can't report.
  static constexpr size_t kReadBytesMin = 16 << 10;

  virtual ~ByteStream() = default;

  // Returns whether the TLS handshake is complete. Always true without TLS. Read makes the
  // handshake.
  virtual bool is_open() const = 0;
  // Goes on with a server's TLS handshake, and reads nothing behind it. Returns false if the
  // connection is over. Wait for EventsToRead before the next call.
  virtual bool Handshake() { return true; }
  // Returns whether the client of a complete TLS handshake speaks HTTP/2, or nothing if it has sent
  // nothing yet. Afterwards, bytes may wait that poll does not report.
  virtual std::optional<bool> SpeaksHttp2() { return false; }
  // Returns the certificate that the other side has shown, or null. The certificate is valid as
  // long as the stream. Call this only once is_open() is true.
  virtual X509* PeerCertificate() const = 0;
  // Returns the common name in PeerCertificate(), or "".
  std::string PeerName() const;
  // Returns the number of bytes read: 0 if none have arrived yet, and std::nullopt if no more
  // will.
  virtual std::optional<size_t> Read(char* buffer, size_t size) = 0;
  // Returns the number of bytes sent: 0 if none can be sent now, and std::nullopt if none can be
  // sent any more. After an incomplete write, the next call must start with the remaining bytes.
  virtual std::optional<size_t> Write(std::string_view bytes) = 0;
  // Works like Write. If gathers(), it takes many pieces of `queue` at once, and else the first.
  virtual std::optional<size_t> WriteFrom(const ByteQueue& queue) { return Write(queue.Front()); }
  virtual bool gathers() const { return false; }
  // Tells the client that nothing more will be sent. Then call Read until it returns std::nullopt.
  virtual void EndWriting() = 0;
  // Return the poll events of the socket to wait for before the next Read or Write.
  virtual short EventsToRead() const = 0;   // NOLINT: poll's type
  virtual short EventsToWrite() const = 0;  // NOLINT: poll's type
};

// Holds a connection that a server has accepted, after its TLS handshake, if it has one.
struct Accepted {
  // Makes one without TLS.
  static Accepted Plain(int socket);

  int socket;  // whoever gets this object has to close it, with CloseAccepted
  std::unique_ptr<ByteStream> bytes;
  bool is_tls = false;
  std::shared_ptr<Slot> slot = nullptr;  // may be null
};

// Creates streams for new connections, with the certificates that are in force. Not thread-safe.
class ByteStreams {
 public:
  // Prepares for a server's connections. `certificates` may be null if no connection uses TLS.
  // Otherwise they must outlive this object and all streams.
  explicit ByteStreams(const tls::CertificateFiles* certificates) : certificates_(certificates) {}
  // Prepares for a client's connections, which offer `protocols` with ALPN. `certificates` are as
  // in tls::MakeClientContext.
  ByteStreams(const tls::CertificateFiles* certificates, std::vector<std::string> protocols)
      : certificates_(certificates), client_protocols_(std::move(protocols)) {}

  // Creates a stream for a connected, non-blocking socket, which the caller still owns. If TLS
  // can't be used, logs why and returns null. Clients name the `host` that they have connected to.
  std::unique_ptr<ByteStream> Make(int socket, bool is_tls, const std::string& host = "");

 private:
  bool is_client() const { return !client_protocols_.empty(); }
  Status Refresh();

  const tls::CertificateFiles* const certificates_;
  const std::vector<std::string> client_protocols_;
  std::shared_ptr<const tls::Certificates> current_;  // the certificates in context_
  tls::SslContextPtr context_;
};

}  // namespace raftkv::rpc
