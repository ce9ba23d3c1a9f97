# The compiler and libraries of the preset `conda`. scripts/conda-env installs them into build/conda-env.
# Libraries whose interface or file format changes often are held at the versions that were tested.
channels:
  - conda-forge
  - nodefaults
dependencies:
  - gxx_linux-64=16
  - sysroot_linux-64=2.34  # the oldest glibc on which the programs run; 2.28 lacks pthread_cond_clockwait
  - cmake>=4.4
  - ninja
  - pkg-config
  - patchelf
  - curl
  - rocksdb=11.8
  - libgrpc=1.83
  - libprotobuf
  - cpp-httplib=0.43
  - cli11=2.7
  - spdlog=1.17
  - jemalloc
  - libcurl
  - libfuse3
  - libnghttp2
  - libxcrypt
  - nlohmann_json
  - openssl
  - prometheus-cpp
  - pugixml
  - tomlplusplus
  - xxhash
  - yaml-cpp
  - zlib
  - lz4-c
  - zstd
  - benchmark
  - gmock
  - gtest
