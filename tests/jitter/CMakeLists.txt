# For scripts/test-jitter. Sanitizers must be the first library of a process, so they can't use it.
if(NOT RAFTKV_SANITIZE)
  add_library(jitter MODULE jitter.cc)
  target_link_libraries(jitter PRIVATE raftkv_options ${CMAKE_DL_LIBS})
endif()
