pkg_check_modules(NGHTTP2 REQUIRED IMPORTED_TARGET libnghttp2)

# gRPC calls without gRPC's own library, for what is frequent: on an event loop and nghttp2.
raftkv_library(raftkv_rpc
  SOURCES byte_queue.cc byte_stream.cc call_headers.cc connect.cc connection.cc event_loop.cc
          goaway_filter.cc server.cc stream.cc unpack.cc
  DEPENDS raftkv_rooms raftkv_tls PkgConfig::NGHTTP2 ZLIB::ZLIB)
