# gRPC's CMake files would ask pkg-config for RE2. On Debian 13 that takes over a minute, because
# pkg-config follows every path through Abseil's libraries. We only link RE2, so finding the library is enough.
find_library(RAFTKV_RE2 re2 REQUIRED)
add_library(re2::re2 INTERFACE IMPORTED)
target_link_libraries(re2::re2 INTERFACE ${RAFTKV_RE2})
set(re2_FOUND TRUE)
