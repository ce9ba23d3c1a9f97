# TLS as servers and tools use it: certificate files, and what gRPC and OpenSSL make of them.
raftkv_library(raftkv_tls
  SOURCES certificate.cc certificate_files.cc chain.cc credentials.cc issue.cc memory_file.cc pem.cc
  DEPENDS raftkv_common gRPC::grpc++ OpenSSL::SSL OpenSSL::Crypto)
