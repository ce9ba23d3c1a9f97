# Generated code, in targets of its own: it is slow to compile and hardly ever changes.
set(generated ${CMAKE_BINARY_DIR}/generated)
file(MAKE_DIRECTORY ${generated})

if(CMAKE_CROSSCOMPILING)
  find_program(RAFTKV_GRPC_PLUGIN grpc_cpp_plugin REQUIRED)
else()
  set(RAFTKV_GRPC_PLUGIN $<TARGET_FILE:gRPC::grpc_cpp_plugin>)
endif()

set(messages "")
foreach(name auth kv rpc rights lock election monitor activity revisions recovery raft health reflection etcd_files rules cluster start)
  add_custom_command(
    OUTPUT ${generated}/${name}.pb.cc ${generated}/${name}.pb.h
    COMMAND protobuf::protoc --cpp_out=${generated} -I ${CMAKE_CURRENT_SOURCE_DIR} ${name}.proto
    # protoc gives some static variables the same names in every file, so they could not share a unit.
    COMMAND sed -i -E "s/\\b(schemas|file_default_instances|file_message_globals|_static_init2_)\\b/\\1_${name}/g"
            ${generated}/${name}.pb.cc
    DEPENDS ${name}.proto VERBATIM)
  list(APPEND messages ${generated}/${name}.pb.cc)
  list(APPEND headers ${generated}/${name}.pb.h)
endforeach()
foreach(name rpc lock monitor activity revisions recovery health raft rules cluster)
  add_custom_command(
    OUTPUT ${generated}/${name}.grpc.pb.cc ${generated}/${name}.grpc.pb.h
    COMMAND protobuf::protoc --grpc_out=${generated} -I ${CMAKE_CURRENT_SOURCE_DIR}
            --plugin=protoc-gen-grpc=${RAFTKV_GRPC_PLUGIN} ${name}.proto
    DEPENDS ${name}.proto ${generated}/${name}.pb.h VERBATIM)
  list(APPEND headers ${generated}/${name}.grpc.pb.h)
endforeach()
# For scripts/tidy, which needs the headers but nothing compiled.
add_custom_target(generated_headers DEPENDS ${headers})

# Messages only: what the store's vocabulary needs, without gRPC.
add_library(raftkv_proto STATIC ${messages})
set_target_properties(raftkv_proto PROPERTIES UNITY_BUILD_MODE GROUP)
foreach(name kv rpc raft)
  set_source_files_properties(${generated}/${name}.pb.cc PROPERTIES UNITY_GROUP frequent)
endforeach()
foreach(name auth rights lock election monitor activity revisions recovery health reflection etcd_files rules cluster start)
  set_source_files_properties(${generated}/${name}.pb.cc PROPERTIES UNITY_GROUP rare)
endforeach()
target_include_directories(raftkv_proto SYSTEM PUBLIC ${generated})
target_link_libraries(raftkv_proto PUBLIC protobuf::libprotobuf)

# The calls between members. A node serves its clients without generated code (src/rpc).
add_library(raftkv_peer_grpc STATIC ${generated}/raft.grpc.pb.cc)
target_link_libraries(raftkv_peer_grpc PUBLIC raftkv_proto gRPC::grpc++)
target_compile_options(raftkv_peer_grpc PRIVATE ${RAFTKV_COLD_CODE})

# The calls of clients, for tools and tests.
add_library(raftkv_grpc STATIC
  ${generated}/rpc.grpc.pb.cc ${generated}/lock.grpc.pb.cc ${generated}/monitor.grpc.pb.cc ${generated}/activity.grpc.pb.cc
  ${generated}/revisions.grpc.pb.cc ${generated}/recovery.grpc.pb.cc ${generated}/health.grpc.pb.cc
  ${generated}/rules.grpc.pb.cc ${generated}/cluster.grpc.pb.cc)
target_link_libraries(raftkv_grpc PUBLIC raftkv_proto gRPC::grpc++)
target_compile_options(raftkv_grpc PRIVATE ${RAFTKV_TOOL_CODE})
