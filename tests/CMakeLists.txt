# `make run` does not install these libraries. The pattern makes CMake run again when they arrive.
file(GLOB installed CONFIGURE_DEPENDS /usr/include/gmock/gmock.h /usr/include/benchmark/benchmark.h)
find_package(GTest CONFIG QUIET)
find_package(benchmark CONFIG QUIET)
if(NOT TARGET GTest::gmock OR NOT benchmark_FOUND)
  set(advice "the tests need GoogleTest, GoogleMock and Google Benchmark: run scripts/install-deps --test")
  message(STATUS ${advice})
  add_custom_target(test_libraries COMMAND echo "error: ${advice}" COMMAND false)
  add_dependencies(main_tier test_libraries)
  return()
endif()

# The tests link with mold, because GNU ld takes seconds for each program that links RocksDB and gRPC statically.
if(RAFTKV_STATIC)
  set(CMAKE_LINKER_TYPE MOLD)
endif()

# The journeys run these programs, and the check of the docs reads their help.
add_dependencies(main_tier raftkvd raftkvctl raftkv-dump raftkv-check raftkv-bench raftkv-torture raftkv-sim
  raftkv-powercut)

raftkv_library(source_path SOURCES common/source_path.cc)
target_include_directories(source_path PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_compile_definitions(source_path PRIVATE RAFTKV_SOURCE_DIR="${CMAKE_SOURCE_DIR}" RAFTKV_BINARY_DIR="${CMAKE_BINARY_DIR}")

# Mirrors src; e2e runs real processes.
add_subdirectory(layers)
add_subdirectory(scripts)
add_subdirectory(docs)
add_subdirectory(common)
add_subdirectory(tls)
add_subdirectory(rpc)
add_subdirectory(check)
add_subdirectory(raft)
add_subdirectory(wal)
add_subdirectory(store)
add_subdirectory(start)
add_subdirectory(backup)
add_subdirectory(etcd)
add_subdirectory(sim)
add_subdirectory(server)
add_subdirectory(tools)
add_subdirectory(bench)
add_subdirectory(torture)
add_subdirectory(powercut)
add_subdirectory(fuzz)
add_subdirectory(jitter)
add_subdirectory(e2e)

# ONLY=FOLDER finds tests by this label.
get_directory_property(folders SUBDIRECTORIES)
foreach(folder IN LISTS folders)
  file(RELATIVE_PATH label ${CMAKE_SOURCE_DIR} ${folder})
  set_property(DIRECTORY ${folder} PROPERTY LABELS ${label})
endforeach()
