#include "tools/client/connection_problem.h"

#include <netdb.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <signal.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <memory>

#include "common/url.h"
#include "tls/credentials.h"

namespace raftkv::tools::ctl {
namespace {

using ConnectionPtr = std::unique_ptr<SSL, tls::Freer<SSL, SSL_free>>;

class ProbeSocket {
 public:
  // Connects. If that fails, fd() is -1 and error() says why.
  ProbeSocket(const Url& url, std::chrono::milliseconds timeout) {
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    addrinfo* addresses = nullptr;
    const int failed =
        getaddrinfo(url.host.c_str(), std::to_string(url.port).c_str(), &hints, &addresses);
    if (failed != 0) {
      error_ = std::string("the host is not known: ") + gai_strerror(failed);
      return;
    }
    const timeval limit{.tv_sec = timeout.count() / 1000, .tv_usec = timeout.count() % 1000 * 1000};
    for (const addrinfo* each = addresses; each != nullptr && fd_ < 0; each = each->ai_next) {
      const int fd = socket(each->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
      setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit));
      setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
      if (connect(fd, each->ai_addr, each->ai_addrlen) == 0) {
        fd_ = fd;
        break;
      }
      error_ = errno == EINPROGRESS ? "no answer" : std::strerror(errno);
      close(fd);
    }
    freeaddrinfo(addresses);
  }
  ~ProbeSocket() {
    if (fd_ >= 0) close(fd_);
  }
  ProbeSocket(const ProbeSocket&) = delete;
  ProbeSocket& operator=(const ProbeSocket&) = delete;

  int fd() const { return fd_; }
  const std::string& error() const { return error_; }

 private:
  int fd_ = -1;
  std::string error_;
};

// While an object of this class exists, writing to a closed connection returns an error and does
// not end the process. It is needed because OpenSSL writes without MSG_NOSIGNAL.
class NoBrokenPipe {
 public:
  NoBrokenPipe() {
    sigemptyset(&pipe_);
    sigaddset(&pipe_, SIGPIPE);
    pthread_sigmask(SIG_BLOCK, &pipe_, &before_);
  }
  ~NoBrokenPipe() {
    const timespec at_once{};
    if (sigismember(&before_, SIGPIPE) == 0) sigtimedwait(&pipe_, nullptr, &at_once);
    pthread_sigmask(SIG_SETMASK, &before_, nullptr);
  }
  NoBrokenPipe(const NoBrokenPipe&) = delete;
  NoBrokenPipe& operator=(const NoBrokenPipe&) = delete;

 private:
  sigset_t pipe_;
  sigset_t before_;
};

// Returns whether the last error is a TLS alert from the server, which proves that it speaks TLS.
bool WasAlert() {
  const unsigned long error = ERR_peek_last_error();  // NOLINT: OpenSSL's type
  return ERR_GET_LIB(error) == ERR_LIB_SSL && ERR_GET_REASON(error) > SSL_AD_REASON_OFFSET;
}

std::string DescribeRefusal(const Status& refusal, const std::string& flag_prefix) {
  if (refusal.code() != Code::kNotFound) return refusal.message();
  return "no authority that is trusted here has signed its certificate; " + flag_prefix +
         "cacert names the file of the one that did";
}

// Returns why the server closed the connection after the handshake, or "" if it did not. With TLS
// 1.3 a server checks the client's certificate only then, and a gRPC server does not say why it
// closes.
std::string WaitForOpinion(SSL* connection, bool has_certificate, const std::string& flag_prefix) {
  char first = 0;
  const int read = SSL_read(connection, &first, 1);
  if (read > 0 || SSL_get_error(connection, read) == SSL_ERROR_WANT_READ) return "";
  if (!has_certificate) {
    return "it demands a certificate of its clients: give " + flag_prefix + "cert and " +
           flag_prefix + "key";
  }
  return "it refuses this client's certificate, which may be expired, revoked, or of an authority "
         "that the server does not trust";
}

}  // namespace

std::string FindConnectionProblem(const std::string& endpoint, const tls::CertificateFiles& files,
                                  std::chrono::milliseconds timeout,
                                  const std::string& flag_prefix) {
  const StatusOr<Url> url =
      ParseUrl(endpoint.starts_with("https://") ? endpoint : "http://" + endpoint);
  if (!url.ok()) return "";
  const ProbeSocket socket(*url, timeout);
  if (socket.fd() < 0) return socket.error();
  const NoBrokenPipe no_broken_pipe;
  // Offer HTTP/2 as gRPC's clients do, because a server may treat other clients differently.
  const StatusOr<tls::SslContextPtr> context = tls::MakeClientContext(&files, {"h2"});
  if (!context.ok()) return context.status().message();
  tls::Handshake handshake{url->host};
  const ConnectionPtr connection(SSL_new(context->get()));
  SSL_set_fd(connection.get(), socket.fd());
  tls::SetHandshake(connection.get(), &handshake);
  ERR_clear_error();
  const bool connected = SSL_connect(connection.get()) == 1;
  const bool speaks_tls = connected || !handshake.refusal.ok() || WasAlert();
  if (!url->is_https) {
    return speaks_tls ? "it speaks TLS: write https://" + endpoint + ", and " + flag_prefix +
                            "cacert with the authority's certificate"
                      : "";
  }
  if (!speaks_tls) {
    const unsigned long error = ERR_peek_last_error();  // NOLINT: OpenSSL's type
    const int reason = ERR_GET_LIB(error) == ERR_LIB_SSL ? ERR_GET_REASON(error) : 0;
    if (reason == SSL_R_WRONG_VERSION_NUMBER || reason == SSL_R_HTTP_REQUEST) {
      return "it does not speak TLS: write http://" + url->HostPort() +
             " if nobody can listen on the way there";
    }
    return "it takes the connection, but does not answer; see whether it is overloaded or stopped";
  }
  if (!connected && !handshake.refusal.ok()) return DescribeRefusal(handshake.refusal, flag_prefix);
  if (!connected) return "it ended the TLS handshake (" + tls::LastOpensslError() + ")";
  ERR_clear_error();
  return WaitForOpinion(connection.get(), files.config().has_certificate(), flag_prefix);
}

}  // namespace raftkv::tools::ctl
