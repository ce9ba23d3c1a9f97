#include "server/net/port_certificates.h"

namespace raftkv::server {

StatusOr<PortCertificates> PortCertificates::Open(const tls::TlsConfig& config,
                                                  const std::string& members_ca_file) {
  using tls::CertificateFiles;
  PortCertificates certificates;
  if (!config.has_certificate()) return certificates;
  RAFTKV_ASSIGN_OR_RETURN(certificates.own,
                          CertificateFiles::Open(config, CertificateFiles::Side::kServer));
  tls::TlsConfig to_others = config;
  if (to_others.ca_file.empty()) to_others.ca_file = members_ca_file;
  RAFTKV_ASSIGN_OR_RETURN(certificates.to_show,
                          CertificateFiles::Open(to_others, CertificateFiles::Side::kClient));
  certificates.own->KeepFresh();
  certificates.to_show->KeepFresh();
  certificates.dialer = Dialer(certificates.to_show.get());
  return certificates;
}

}  // namespace raftkv::server
