raftkv_test(etcd_test
  SOURCES database_test.cc origin_test.cc
  DEPENDS raftkv_etcd raftkv_store_harness)
