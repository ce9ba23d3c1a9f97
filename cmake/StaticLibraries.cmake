# The preset `fast` has a RocksDB of its own (scripts/build-rocksdb).
option(RAFTKV_FAST "Link RocksDB without assertions" OFF)

# RocksDB, gRPC, protobuf and Abseil are linked statically. That saves a fifth of the processor time that a request
# takes, and two thirds of a program's start. OpenSSL stays shared, so that it gets security updates.
# conda-forge has no archives. Builds for editing link faster without them, and ThreadSanitizer's suppressions name
# shared libraries.
set(RAFTKV_STATIC OFF)
if(CMAKE_BUILD_TYPE STREQUAL Release AND NOT RAFTKV_CONDA AND NOT RAFTKV_SANITIZE AND NOT CMAKE_CROSSCOMPILING)
  set(RAFTKV_STATIC ON)
  # The packages and the image carry the licences of these (packaging/CMakeLists.txt).
  set(RAFTKV_STATIC_PACKAGES librocksdb-dev libgrpc++-dev libgrpc-dev libprotobuf-dev libabsl-dev)
endif()

# Links the archive of each imported target, and of those that it needs, where Debian has one.
function(raftkv_prefer_archives)
  foreach(target IN LISTS ARGN)
    get_property(seen GLOBAL PROPERTY raftkv_archive_of_${target})
    if(seen OR NOT TARGET ${target})
      continue()
    endif()
    set_property(GLOBAL PROPERTY raftkv_archive_of_${target} TRUE)
    get_target_property(type ${target} TYPE)
    if(type STREQUAL "SHARED_LIBRARY")
      get_target_property(library ${target} IMPORTED_LOCATION_NONE)
      string(REGEX REPLACE "\\.so[.0-9]*$" ".a" archive "${library}")
      if(EXISTS "${archive}")
        set_target_properties(${target} PROPERTIES IMPORTED_LOCATION_NONE "${archive}")
      endif()
    endif()
    get_target_property(needed ${target} INTERFACE_LINK_LIBRARIES)
    if(needed)
      raftkv_prefer_archives(${needed})
    endif()
  endforeach()
endfunction()
