# Read by RocksDB's own CMake project, which scripts/build-rocksdb builds: compiles the one file
# that computes checksums for processors with SSE4.2. It asks the processor before it uses them, so
# the library runs on any. For its PORTABLE builds RocksDB leaves this out.
if(CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
  set_source_files_properties(util/crc32c.cc PROPERTIES
    COMPILE_OPTIONS "-msse4.2;-mpclmul"
    COMPILE_DEFINITIONS "HAVE_SSE42;HAVE_PCLMUL")
endif()
