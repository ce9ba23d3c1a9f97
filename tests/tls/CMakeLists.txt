raftkv_test(tls_test
  SOURCES credentials_test.cc issue_test.cc
  DEPENDS raftkv_tls raftkv_grpc)
