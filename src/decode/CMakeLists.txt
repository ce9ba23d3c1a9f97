set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS kubernetes_api.txt)
file(READ kubernetes_api.txt table)
file(CONFIGURE OUTPUT kubernetes_api.cc @ONLY CONTENT [[
#include "decode/kubernetes_schema.h"
std::string_view raftkv::decode::KubernetesApiText() { return R"(@table@)"; }
]])

raftkv_library(raftkv_decode
  SOURCES decoder.cc described.cc differences.cc json_text.cc kubernetes.cc kubernetes_schema.cc wire.cc yaml.cc
          ${CMAKE_CURRENT_BINARY_DIR}/kubernetes_api.cc
  DEPENDS raftkv_common protobuf::libprotobuf nlohmann_json::nlohmann_json absl::strings absl::time)
target_compile_options(raftkv_decode PRIVATE ${RAFTKV_COLD_CODE})
