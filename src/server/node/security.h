// Opens what secures a node: the certificates of its ports, and what it needs for logins.
#pragma once

#include <memory>

#include "common/status.h"
#include "server/auth/audit_log.h"
#include "server/auth/logins.h"
#include "server/config/options.h"
#include "server/net/connection_acceptor.h"
#include "server/net/port_certificates.h"
#include "server/peer/caller_check.h"

namespace raftkv::server {

struct NodeCertificates {
  PortCertificates client;  // for clients, HTTP and metrics
  PortCertificates peer;
  AcceptorTls peer_tls;  // for whoever listens at the peer URLs
  CallerRules caller_rules;
};

struct Authentication {
  std::unique_ptr<AuditLog> audit;  // null: there is none
  std::unique_ptr<Logins> logins;
};

// Reads the certificates, and warns of URLs that don't use them. Errors name the file.
StatusOr<NodeCertificates> OpenCertificates(const ServerOptions& options);

// Opens the audit log, and reads the keys for tokens.
StatusOr<Authentication> OpenAuthentication(const ServerOptions& options, NodeId self,
                                            Refusals* refusals);

}  // namespace raftkv::server
