#include "rpc/byte_stream.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <limits>

#include "common/log.h"
#include "rpc/connect.h"

namespace raftkv::rpc {
namespace {

class PlainStream final : public ByteStream {
 public:
  explicit PlainStream(int socket) : socket_(socket) {}

  bool is_open() const override { return true; }
  X509* PeerCertificate() const override { return nullptr; }

  std::optional<size_t> Read(char* buffer, size_t size) override {
    const ssize_t read = recv(socket_, buffer, size, 0);
    if (read == 0) return std::nullopt;
    return Count(read);
  }

  std::optional<size_t> Write(std::string_view bytes) override {
    return Count(send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL));
  }

  std::optional<size_t> WriteFrom(const ByteQueue& queue) override {
    if (queue.Front().size() == queue.size()) return Write(queue.Front());
    std::array<iovec, 64> pieces;
    const msghdr message{.msg_iov = pieces.data(), .msg_iovlen = queue.Fronts(pieces)};
    return Count(sendmsg(socket_, &message, MSG_NOSIGNAL));
  }
  bool gathers() const override { return true; }

  void EndWriting() override { shutdown(socket_, SHUT_WR); }
  short EventsToRead() const override { return POLLIN; }
  short EventsToWrite() const override { return POLLOUT; }

 private:
  static std::optional<size_t> Count(ssize_t done) {
    if (done >= 0) return static_cast<size_t>(done);
    if (errno == EAGAIN || errno == EINTR) return 0;
    return std::nullopt;
  }

  const int socket_;
};

// OpenSSL may have to read before it can write, and the other way round. It writes without
// MSG_NOSIGNAL, so the process must ignore SIGPIPE.
class TlsStream final : public ByteStream {
 public:
  TlsStream(int socket, SSL* ssl, std::string host)
      : socket_(socket), handshake_{std::move(host)}, ssl_(ssl) {
    tls::SetHandshake(ssl, &handshake_);
  }

  bool Handshake() override {
    if (has_refused_) {
      std::array<char, 4096> unread;
      return ReadNothing(unread.data(), unread.size()).has_value();
    }
    if (address_.empty()) address_ = AddressOf(socket_);  // a reset makes the system forget it
    ERR_clear_error();
    const int result = SSL_do_handshake(ssl_.get());
    to_read_ = POLLIN;
    if (result == 1 || WaitFor(result, &to_read_)) return true;
    if (SSL_get_error(ssl_.get(), result) != SSL_ERROR_SSL) return false;
    Refuse();
    return true;
  }

  std::optional<bool> SpeaksHttp2() override {
    // What ALPN has chosen can't be relied on. A proxy may speak HTTP/2 without offering it, and
    // HAProxy's health checks choose HTTP/2 and then speak HTTP/1.
    std::array<char, kHttp2Start.size()> start{};
    size_t read = 0;
    ERR_clear_error();
    const int result = SSL_peek_ex(ssl_.get(), start.data(), start.size(), &read);
    if (result != 1 && WaitFor(result, &to_read_)) return std::nullopt;
    return std::string_view(start.data(), read) == kHttp2Start;
  }

  bool is_open() const override { return SSL_is_init_finished(ssl_.get()) == 1; }

  X509* PeerCertificate() const override { return SSL_get0_peer_certificate(ssl_.get()); }

  std::optional<size_t> Read(char* buffer, size_t size) override {
    if (has_refused_) return ReadNothing(buffer, size);
    if (ends_writing_) SendEnd();
    to_read_ = POLLIN;
    if (!IsConnected()) return errno == EAGAIN ? std::optional<size_t>(0) : std::nullopt;
    size_t total = 0;
    // Each call returns at most the rest of one TLS record, which always fits.
    while (size - total >= kReadBytesMin) {
      size_t read = 0;
      const bool was_open = is_open();
      // Without reading ahead, a short message takes three system calls. OpenSSL reads little more than
      // the size of one record, so with this much room no whole record stays where poll can't see it.
      const bool reads_ahead = was_open && size - total >= 3 * kReadBytesMin;
      SSL_set_read_ahead(ssl_.get(), reads_ahead ? 1 : 0);
      ForgetErrors();
      const int result = SSL_read_ex(ssl_.get(), buffer + total, size - total, &read);
      total += read;
      if (result == 1 && reads_ahead && SSL_has_pending(ssl_.get()) == 0) break;
      if (result == 1) continue;
      if (WaitFor(result, &to_read_) || total > 0) break;
      if (was_open || SSL_get_error(ssl_.get(), result) != SSL_ERROR_SSL) return std::nullopt;
      Refuse();
      break;
    }
    return total;
  }

  std::optional<size_t> Write(std::string_view bytes) override {
    to_write_ = POLLOUT;
    if (!IsConnected()) return errno == EAGAIN ? std::optional<size_t>(0) : std::nullopt;
    size_t written = 0;
    ForgetErrors();
    const int result = SSL_write_ex(ssl_.get(), bytes.data(), bytes.size(), &written);
    if (result == 1) return written;
    if (WaitFor(result, &to_write_)) return 0;
    return std::nullopt;
  }

  void EndWriting() override {
    ends_writing_ = true;
    SendEnd();
  }

  short EventsToRead() const override {
    return static_cast<short>(ends_writing_ ? to_read_ | to_write_ : to_read_);
  }
  short EventsToWrite() const override { return to_write_; }

 private:
  // A client's first message takes a millisecond to make, and a member that is down is called many times
  // a second. So it is made only once the socket is connected. Otherwise errno says why it is not.
  bool IsConnected() const {
    return SSL_in_before(ssl_.get()) == 0 || send(socket_, "", 0, MSG_NOSIGNAL) == 0;
  }

  // Clearing goes through the whole queue of errors, even if it is empty.
  static void ForgetErrors() {
    if (ERR_peek_error() != 0) ERR_clear_error();
  }

  // Ends a connection whose handshake has failed. OpenSSL has sent the client the reason. The
  // socket stays open for reading, because closing it with unread bytes would reset the
  // connection, and the client might not see the reason.
  void Refuse() {
    const std::string error = tls::LastOpensslError();
    tls::LogRefusal(address_.empty() ? AddressOf(socket_) : address_, handshake_.subject,
                    handshake_.refusal.ok() ? error : handshake_.refusal.message());
    has_refused_ = true;
    shutdown(socket_, SHUT_WR);
  }

  std::optional<size_t> ReadNothing(char* buffer, size_t size) const {
    const ssize_t read = recv(socket_, buffer, size, 0);
    if (read == 0 || (read < 0 && errno != EAGAIN && errno != EINTR)) return std::nullopt;
    return 0;
  }

  // Sends TLS's close_notify, by which the client can tell a complete answer from one that was cut
  // off.
  void SendEnd() {
    ERR_clear_error();
    const int result = SSL_shutdown(ssl_.get());
    if (result < 0 && WaitFor(result, &to_write_)) return;
    ends_writing_ = false;
    shutdown(socket_, SHUT_WR);
  }

  // Sets `events` to the poll events that OpenSSL waits for. Returns false if the connection has
  // ended or failed.
  bool WaitFor(int result, short* events) {
    const int error = SSL_get_error(ssl_.get(), result);
    if (error == SSL_ERROR_WANT_READ) *events = POLLIN;
    if (error == SSL_ERROR_WANT_WRITE) *events = POLLOUT;
    return error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE;
  }

  const int socket_;
  tls::Handshake handshake_;
  std::string address_;  // of a server's client
  const std::unique_ptr<SSL, tls::Freer<SSL, SSL_free>> ssl_;
  short to_read_ = POLLIN;
  short to_write_ = POLLOUT;
  bool ends_writing_ = false;  // close_notify is still to be sent
  bool has_refused_ = false;   // the handshake has failed
};

}  // namespace

std::string ByteStream::PeerName() const {
  const X509* certificate = PeerCertificate();
  return certificate == nullptr ? "" : tls::CommonName(certificate);
}

void CloseAccepted(int socket, Slot* slot) {
  if (slot != nullptr) slot->Leave();
  close(socket);
}

Accepted Accepted::Plain(int socket) { return {socket, std::make_unique<PlainStream>(socket)}; }

std::unique_ptr<ByteStream> ByteStreams::Make(int socket, bool is_tls, const std::string& host) {
  if (!is_tls) return std::make_unique<PlainStream>(socket);
  if (const Status status = Refresh(); !status.ok()) {
    LogError("can't use TLS: {}", status.message());
    return nullptr;
  }
  SSL* const ssl = SSL_new(context_.get());
  if (ssl == nullptr) return nullptr;
  auto stream = std::make_unique<TlsStream>(socket, ssl, host);
  if (SSL_set_fd(ssl, socket) != 1) return nullptr;
  if (is_client()) {
    SSL_set_connect_state(ssl);
  } else {
    SSL_set_accept_state(ssl);
  }
  // When a write is repeated, the buffer may have moved in memory and grown.
  SSL_set_mode(ssl, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                        SSL_MODE_RELEASE_BUFFERS);
  return stream;
}

Status ByteStreams::Refresh() {
  std::shared_ptr<const tls::Certificates> now =
      certificates_ == nullptr ? nullptr : certificates_->current();
  if (context_ != nullptr && now == current_) return Status::Ok();
  if (is_client()) {
    RAFTKV_ASSIGN_OR_RETURN(context_, tls::MakeClientContext(certificates_, client_protocols_));
  } else {
    RAFTKV_ASSIGN_OR_RETURN(context_, tls::MakeServerContext(certificates_));
  }
  current_ = std::move(now);
  return Status::Ok();
}

}  // namespace raftkv::rpc
