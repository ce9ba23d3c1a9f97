# Makes memory errors harder to exploit, in every optimized build without sanitizers. RocksDB's own project reads
# this file too (scripts/build-rocksdb). tests/scripts/test_hardening.py checks the result.
option(RAFTKV_HARDEN "Use stack protectors, fortified calls, PIE and full RELRO" ON)
if(NOT RAFTKV_HARDEN OR RAFTKV_SANITIZE)
  return()
endif()

# Asks the compiler, because both its own defaults and a packager's flags can optimize and fortify.
string(TOUPPER "${CMAKE_BUILD_TYPE}" build_type)
separate_arguments(given_flags UNIX_COMMAND
  "${CMAKE_CXX_COMPILER_ARG1} ${CMAKE_CXX_FLAGS} ${CMAKE_CXX_FLAGS_${build_type}}")
execute_process(COMMAND ${CMAKE_CXX_COMPILER} ${given_flags} -dM -E -x c++ /dev/null
  OUTPUT_VARIABLE given_macros COMMAND_ERROR_IS_FATAL ANY)
if(NOT given_macros MATCHES "#define __OPTIMIZE__ ")
  return()
endif()
set(RAFTKV_HARDENED TRUE)

add_compile_options(-fstack-protector-strong -fstack-clash-protection)
add_link_options(LINKER:-z,relro,-z,now,-z,noexecstack)

# CMAKE_POSITION_INDEPENDENT_CODE would compile static libraries with -fPIC, which keeps g++ from inlining.
add_compile_options("$<$<NOT:$<BOOL:$<TARGET_PROPERTY:POSITION_INDEPENDENT_CODE>>>:-fPIE>")
add_link_options("$<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:-pie>")

# A level that is already set stays, because a second definition is a warning.
if(NOT given_macros MATCHES "#define _FORTIFY_SOURCE ")
  add_compile_options(-D_FORTIFY_SOURCE=2)
endif()
