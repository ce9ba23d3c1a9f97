# Judges histories of what clients saw. Knows nothing of the server: it could judge another one.
raftkv_library(raftkv_check
  SOURCES checker.cc history.cc history_file.cc picture.cc problem.cc revisions.cc search.cc
          shrink.cc
  DEPENDS raftkv_common nlohmann_json::nlohmann_json)
target_compile_options(raftkv_check PRIVATE ${RAFTKV_HOT_CODE})
