// Makes gRPC credentials and OpenSSL contexts from certificate files. When the files change, new
// connections use the new ones within two seconds. Open connections continue.
#pragma once

#include <grpcpp/grpcpp.h>
#include <openssl/ssl.h>

#include <memory>
#include <string>
#include <vector>

#include "common/status.h"
#include "tls/certificate_files.h"

namespace raftkv::tls {

// Returns credentials for a gRPC server. `files` must outlive the server.
std::shared_ptr<grpc::ServerCredentials> MakeServerCredentials(const CertificateFiles* files);

// Returns credentials for gRPC channels. The server's certificate must be valid for the host that
// the channel connects to. `files` must outlive all channels.
std::shared_ptr<grpc::ChannelCredentials> MakeChannelCredentials(const CertificateFiles* files);

// Selects the protocol that is spoken inside TLS.
enum class Protocol { kHttp1, kHttp2 };

// Returns a context for servers with the certificates that are in force now. When files->current()
// changes, make a new context. `files` must outlive the context.
StatusOr<SslContextPtr> MakeServerContext(const CertificateFiles* files, Protocol protocol);

// Returns a context like MakeServerContext's, but for clients, which speak HTTP/2. They offer
// `protocols`, the preferred one first. `files` may be null: then servers' certificates must come
// from the system's CAs. Call SetServerHost for each connection.
StatusOr<SslContextPtr> MakeClientContext(const CertificateFiles* files,
                                          const std::vector<std::string>& protocols);
// Makes a handshake fail unless the server's certificate is valid for `host`, which must outlive
// `ssl`.
void SetServerHost(SSL* ssl, const std::string* host);

// Restricts TLS 1.2 to these cipher suites, in gRPC and in MakeServerContext. The names are
// IANA's, such as TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256. Returns kInvalidArgument if they can't be
// used. Applies to the whole process; call it before any other function of gRPC.
Status SetCipherSuites(const std::vector<std::string>& names);

}  // namespace raftkv::tls
