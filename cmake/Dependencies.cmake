# Everything comes from Debian or conda-forge (scripts/install-deps); docs/internals/dependencies.md says what each is for.
find_package(Threads REQUIRED)
if(RAFTKV_CONDA)
  link_libraries(Threads::Threads ${CMAKE_DL_LIBS})  # not part of libc before glibc 2.34
endif()
find_package(PkgConfig REQUIRED)
include(StaticLibraries)
set(Protobuf_USE_STATIC_LIBS ${RAFTKV_STATIC})
unset(Protobuf_LIBRARY_RELEASE CACHE)  # It may name the other kind of library.
unset(Protobuf_LIBRARY_DEBUG CACHE)
if(RAFTKV_CONDA)
  enable_language(C)  # for wslay
  find_package(Protobuf CONFIG REQUIRED)  # CMake's own module does not know that it needs Abseil
else()
  find_package(Protobuf REQUIRED)
endif()
include(Re2)
find_package(gRPC CONFIG REQUIRED)
find_package(RocksDB CONFIG REQUIRED)
find_package(spdlog CONFIG REQUIRED)
find_package(nlohmann_json CONFIG REQUIRED)
find_package(CLI11 CONFIG REQUIRED)
find_package(prometheus-cpp CONFIG REQUIRED)
find_package(OpenSSL REQUIRED)
find_package(ZLIB REQUIRED)
find_package(CURL 7.88 REQUIRED)
find_package(pugixml CONFIG REQUIRED)
pkg_check_modules(XXHASH REQUIRED IMPORTED_TARGET libxxhash)
pkg_check_modules(ZSTD REQUIRED IMPORTED_TARGET libzstd)
pkg_check_modules(LZ4 REQUIRED IMPORTED_TARGET liblz4)

# The programs under load allocate with jemalloc: glibc's allocator gives memory back and asks for
# it again all the time where threads free what others allocated (docs/internals/architecture.md). Sanitizers
# bring an allocator of their own.
pkg_check_modules(JEMALLOC REQUIRED IMPORTED_TARGET jemalloc)
add_library(raftkv_allocator INTERFACE)
if(NOT RAFTKV_SANITIZE)
  target_link_libraries(raftkv_allocator INTERFACE PkgConfig::JEMALLOC)
endif()

add_library(raftkv_rocksdb INTERFACE)
if(RAFTKV_STATIC)
  raftkv_prefer_archives(gRPC::grpc++)
endif()
if(RAFTKV_FAST)
  target_link_libraries(raftkv_rocksdb INTERFACE
    ${CMAKE_SOURCE_DIR}/build/rocksdb/librocksdb.a
    Snappy::snappy ZLIB::ZLIB bz2 lz4::lz4 zstd::zstd Threads::Threads)
elseif(RAFTKV_STATIC)
  target_link_libraries(raftkv_rocksdb INTERFACE RocksDB::rocksdb)
else()
  target_link_libraries(raftkv_rocksdb INTERFACE RocksDB::rocksdb-shared)
endif()
