# Decoders of outside bytes. fuzz_replay feeds them the corpus, with any compiler; raftkv-fuzz is
# libFuzzer's, in the preset "fuzz" (make fuzz).
set(targets backup_files client_hello command config_file config_text etcd_files export_file fence history http2_calls
    http2_head http_request kv_record log_record membership peer_frame rest_target snapshot typed_text wal_file websocket
    stored_value events_file jwt s3_credentials s3_response)
# Of raftkv-dump only what is needed: all of it would have make fuzz build gRPC's stubs.
set(dump_sources ${CMAKE_SOURCE_DIR}/src/tools/dump/commands/export_format.cc
    ${CMAKE_SOURCE_DIR}/src/tools/dump/read/wal_records.cc)
set(sources memory_file.cc ${dump_sources} ${CMAKE_SOURCE_DIR}/src/sim/recovery/memory_place.cc)
foreach(target ${targets})
  list(APPEND sources ${target}.cc)
endforeach()

# An object library: a static one would leave out the targets, which nothing refers to.
add_library(fuzz_targets OBJECT ${sources})
set_target_properties(fuzz_targets PROPERTIES UNITY_BUILD_BATCH_SIZE ${RAFTKV_FILES_PER_UNIT})
target_link_libraries(fuzz_targets
  PUBLIC raftkv_backup raftkv_check raftkv_etcd raftkv_places raftkv_rpc raftkv_server_decoders raftkv_store
         raftkv_tools_support raftkv_wal
  PRIVATE raftkv_options)
target_include_directories(fuzz_targets PUBLIC ${CMAKE_SOURCE_DIR}/tests)
if(NOT RAFTKV_FUZZ)
  target_compile_options(fuzz_targets PRIVATE ${RAFTKV_TEST_CODE})
endif()

add_executable(fuzz_replay replay_main.cc)
target_link_libraries(fuzz_replay PRIVATE fuzz_targets raftkv_options)
add_dependencies(main_tier fuzz_replay)
foreach(target ${targets})
  add_test(NAME Fuzz.${target}
    COMMAND fuzz_replay ${target} ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${target})
  set_tests_properties(Fuzz.${target} PROPERTIES TIMEOUT 360 LABELS fuzz_replay)
endforeach()

# Writes the corpus anew: fuzz_seeds tests/fuzz/corpus. The seeds of backup_files, config_text, etcd_files,
# events_file, http2_head, jwt, s3_credentials, s3_response, stored_value, typed_text and websocket are plain files.
add_executable(fuzz_seeds EXCLUDE_FROM_ALL make_seeds.cc ${dump_sources})
target_link_libraries(fuzz_seeds PRIVATE raftkv_check raftkv_rpc raftkv_tools_support raftkv_server_decoders
  raftkv_store raftkv_wal raftkv_options)
target_include_directories(fuzz_seeds PRIVATE ${CMAKE_SOURCE_DIR}/tests)

if(RAFTKV_FUZZ)
  add_executable(raftkv-fuzz libfuzzer_main.cc)
  target_link_libraries(raftkv-fuzz PRIVATE fuzz_targets raftkv_options -fsanitize=fuzzer)
endif()
