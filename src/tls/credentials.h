// Makes gRPC credentials and OpenSSL contexts from certificate files. When the files change, new
// connections use the new ones within two seconds. Open connections continue.
#pragma once

#include <grpcpp/grpcpp.h>
#include <openssl/ssl.h>

#include <memory>
#include <string>
#include <vector>

#include "common/status.h"
#include "common/url.h"
#include "tls/certificate_files.h"

namespace raftkv::tls {

// Returns credentials for a gRPC server. `files` must outlive the server.
std::shared_ptr<grpc::ServerCredentials> MakeServerCredentials(const CertificateFiles* files);

// Returns credentials for gRPC channels. The server's certificate must be valid for the host that
// the channel connects to. `files` must outlive all channels.
std::shared_ptr<grpc::ChannelCredentials> MakeChannelCredentials(const CertificateFiles* files);

// Returns the target of a gRPC channel to `url`, and adds the `arguments` that it needs.
std::string ChannelTarget(const Url& url, grpc::ChannelArguments* arguments);

// Returns a context for servers with the certificates that are in force now. It chooses HTTP/2 if
// a client offers that, and otherwise HTTP/1.1. When files->current() changes, make a new context.
// `files` must outlive the context. Call SetHandshake for each connection.
StatusOr<SslContextPtr> MakeServerContext(const CertificateFiles* files);

// Returns a context like MakeServerContext's, but for clients, which speak HTTP/2. They offer
// `protocols`, the preferred one first. `files` may be null: then servers' certificates must come
// from the system's CAs.
StatusOr<SslContextPtr> MakeClientContext(const CertificateFiles* files,
                                          const std::vector<std::string>& protocols);

// Holds what the check of the other side's certificate needs, and what it has found.
struct Handshake {
  std::string host;          // for which a server's certificate must be valid; empty on a server
  Status refusal = {};       // why the certificate was refused
  std::string subject = {};  // of the refused certificate
};
// Connects `handshake`, which must outlive `ssl`, to that connection.
void SetHandshake(SSL* ssl, Handshake* handshake);

// Logs why there is no TLS connection with `address`, which may be empty. Repeated lines are left
// out (LogPauses), because the other side may come back as often as it likes.
void LogRefusal(const std::string& address, const std::string& subject, const std::string& reason);

// Restricts TLS 1.2 to these cipher suites, in gRPC and in the contexts above. The names are Go's
// or IANA's, such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256. Returns whether TLS 1.2 can still be
// used, or kInvalidArgument if the names can't. Applies to the whole process; call it before any
// other function of gRPC.
StatusOr<bool> SetCipherSuites(const std::vector<std::string>& names);

}  // namespace raftkv::tls
