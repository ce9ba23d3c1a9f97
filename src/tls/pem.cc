#include "tls/pem.h"

#include <openssl/pem.h>

#include <fstream>
#include <utility>

#include "common/formats/saved_text.h"

namespace raftkv::tls {
namespace {

// Larger files can't be meant as lists of certificates.
constexpr size_t kFileBytesMax = 64u << 20;

std::string Written(BIO* out) {
  char* text = nullptr;
  const long size = BIO_get_mem_data(out, &text);  // NOLINT: OpenSSL's type
  return {text, static_cast<size_t>(size)};
}

}  // namespace

BioPtr ReadFrom(const std::string& text) {
  return BioPtr(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

StatusOr<std::string> ToPem(const X509* certificate) {
  const BioPtr out(BIO_new(BIO_s_mem()));
  if (PEM_write_bio_X509(out.get(), certificate) != 1) return OpensslFailed("write a certificate");
  return Written(out.get());
}

StatusOr<std::string> ToPem(const std::vector<X509Ptr>& certificates) {
  std::string text;
  for (const X509Ptr& certificate : certificates) {
    RAFTKV_ASSIGN_OR_RETURN(const std::string one, ToPem(certificate.get()));
    text += one;
  }
  return text;
}

StatusOr<std::string> ToPem(const EVP_PKEY* key) {
  // OpenSSL clears this memory when it is freed.
  const BioPtr out(BIO_new(BIO_s_secmem()));
  if (PEM_write_bio_PKCS8PrivateKey(out.get(), key, nullptr, nullptr, 0, nullptr, nullptr) != 1) {
    return OpensslFailed("write a key");
  }
  return Written(out.get());
}

StatusOr<std::string> ToPem(const X509_CRL* list) {
  const BioPtr out(BIO_new(BIO_s_mem()));
  if (PEM_write_bio_X509_CRL(out.get(), list) != 1) return OpensslFailed("write a revocation list");
  return Written(out.get());
}

StatusOr<std::string> ReadPemFile(const std::string& path) {
  std::string content;
  std::string piece(64 << 10, '\0');
  std::ifstream file(path, std::ios::binary);
  if (!file.is_open()) return SystemError("read " + path);
  while (file.read(piece.data(), static_cast<std::streamsize>(piece.size())), file.gcount() > 0) {
    content.append(piece, 0, static_cast<size_t>(file.gcount()));
    if (content.size() > kFileBytesMax) return InvalidArgument(path + " is no certificate file");
  }
  if (file.bad()) return SystemError("read " + path);
  // DER, which revocation lists may be in, begins with a sequence of more than 127 bytes.
  const bool is_der = content.size() > 1 && content[0] == 0x30 && (content[1] & 0x80) != 0;
  return is_der ? content : NormalizeText(std::move(content));
}

Status InFile(const std::string& path, const Status& status) {
  return status.WithMessage(path + ": " + status.message());
}

Status OpensslFailed(const std::string& what) {
  return {Code::kInternal, "can't " + what + ": " + LastOpensslError()};
}

}  // namespace raftkv::tls
