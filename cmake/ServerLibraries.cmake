# Finds the libraries that Debian ships compiled and conda-forge does not: sets HTTPLIB, TOML and WSLAY to what to link.
if(NOT RAFTKV_CONDA)
  pkg_check_modules(HTTPLIB REQUIRED IMPORTED_TARGET cpp-httplib)
  pkg_check_modules(TOML REQUIRED IMPORTED_TARGET tomlplusplus)
  set(HTTPLIB PkgConfig::HTTPLIB)
  set(TOML PkgConfig::TOML)
  find_library(WSLAY wslay REQUIRED)
  return()
endif()

# Both are only headers there. cpp-httplib's own target would compile TLS and compression, which we don't use.
set(HTTPLIB "")
set(TOML "")

# wslay's own CMake files are too old for CMake 4.
set(wslay ${RAFTKV_CONDA_EXTRAS}/wslay/wslay-release-1.1.1/lib)
add_library(wslay STATIC ${wslay}/wslay_event.c ${wslay}/wslay_frame.c ${wslay}/wslay_net.c ${wslay}/wslay_queue.c)
target_compile_definitions(wslay PRIVATE HAVE_ARPA_INET_H PUBLIC WSLAY_VERSION="1.1.1")
target_include_directories(wslay SYSTEM PUBLIC ${wslay}/includes)
set(WSLAY wslay)
