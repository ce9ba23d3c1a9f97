# Unoptimized, clang spends half of its time on the headers of libraries. So it reads them once for all
# targets. The build with g++ goes without, and so still shows what a file forgot to include.
if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "Clang" OR NOT CMAKE_CXX_FLAGS_DEBUG MATCHES "-O0"
    OR NOT CMAKE_GENERATOR STREQUAL "Ninja")  # only Ninja compiles everything from the top of the build directory
  return()
endif()

# CLI11 and gRPC are left out, because their headers define objects, which every unit would get.
set(product_headers algorithm atomic charconv chrono condition_variable deque filesystem fstream functional future map
    memory mutex optional ranges set span sstream stop_token string thread unordered_map variant vector
    fmt/format.h nlohmann/json.hpp rocksdb/db.h rocksdb/file_system.h raft.pb.h rpc.pb.h)
set(test_headers ${product_headers} gmock/gmock.h gtest/gtest.h)

# Clang takes a precompiled header only if both or neither were compiled with -pthread.
foreach(kind product test)
  set(holder raftkv_${kind}_headers)
  file(CONFIGURE OUTPUT ${CMAKE_BINARY_DIR}/${holder}.cc CONTENT "")
  add_library(${holder} OBJECT EXCLUDE_FROM_ALL ${CMAKE_BINARY_DIR}/${holder}.cc)
  add_dependencies(${holder} generated_headers)
  target_include_directories(${holder} SYSTEM PRIVATE ${CMAKE_BINARY_DIR}/generated)
  target_link_libraries(${holder} PRIVATE raftkv_options spdlog::spdlog)
  # A timestamp in the precompiled header would make ccache miss every file that uses it.
  target_compile_options(${holder} PRIVATE -pthread "SHELL:-Xclang -fno-pch-timestamp")
  # Clang stores paths in it that begin with $PWD. With this one they are right in every checkout that gets the
  # header from ccache. Depend mode is off here, because it would give clang absolute paths.
  set(launcher ${CMAKE_CXX_COMPILER_LAUNCHER})
  list(REMOVE_ITEM launcher CCACHE_DEPEND=1)
  set_property(TARGET ${holder} PROPERTY CXX_COMPILER_LAUNCHER env PWD=/proc/self/cwd ${launcher})
  set(include_${kind}_headers "SHELL:-Xclang -include -Xclang CMakeFiles/${holder}.dir/cmake_pch.hxx")
  target_compile_options(${holder} PRIVATE ${include_${kind}_headers})
  list(TRANSFORM ${kind}_headers REPLACE ".+" "<\\0>")
  target_precompile_headers(${holder} PRIVATE ${${kind}_headers})
endforeach()

function(raftkv_use_precompiled_headers directory)
  get_directory_property(targets DIRECTORY ${directory} BUILDSYSTEM_TARGETS)
  foreach(target IN LISTS targets)
    get_target_property(type ${target} TYPE)
    get_target_property(options ${target} COMPILE_OPTIONS)
    get_target_property(libraries ${target} LINK_LIBRARIES)
    get_target_property(exports ${target} ENABLE_EXPORTS)
    # These are compiled with other options than the headers.
    if(NOT type MATCHES "STATIC_LIBRARY|EXECUTABLE" OR "-O1" IN_LIST options OR exports)
      continue()
    endif()
    set(kind product)
    if("GTest::gmock" IN_LIST libraries)
      set(kind test)
    endif()
    target_include_directories(${target} SYSTEM PRIVATE ${CMAKE_BINARY_DIR}/generated)
    target_compile_options(${target} PRIVATE -pthread ${include_${kind}_headers})
    target_precompile_headers(${target} REUSE_FROM raftkv_${kind}_headers)
  endforeach()
  get_directory_property(children DIRECTORY ${directory} SUBDIRECTORIES)
  foreach(child IN LISTS children)
    raftkv_use_precompiled_headers(${child})
  endforeach()
endfunction()
raftkv_use_precompiled_headers(${CMAKE_SOURCE_DIR})
