# Compile through ccache where it is installed: a second checkout or build type is then quick.
find_program(RAFTKV_CCACHE ccache)
if(RAFTKV_CCACHE)
  # Paths relative to the source tree, so that build directories share results.
  set(CMAKE_UNITY_BUILD_RELOCATABLE ON)
  set(CMAKE_CXX_COMPILER_LAUNCHER
      ${CMAKE_COMMAND} -E env CCACHE_BASEDIR=${CMAKE_SOURCE_DIR} CCACHE_NOHASHDIR=1
      CCACHE_DEPEND=1  # Without this, ccache runs the preprocessor before each compilation.
      CCACHE_SLOPPINESS=pch_defines,time_macros  # lets it keep what uses a precompiled header
      ${RAFTKV_CCACHE})
  # In depend mode, the compiler gets absolute paths. This keeps them out of __FILE__, and so out of cached objects.
  add_compile_options(-fmacro-prefix-map=${CMAKE_SOURCE_DIR}/=)
endif()

# CMake would also pass a precompiled header's source, by an absolute path that ccache does not rewrite.
# PrecompiledHeaders.cmake passes a relative one instead. Each folder reads these variables, so they are set early.
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  set(CMAKE_CXX_COMPILE_OPTIONS_CREATE_PCH -Xclang -emit-pch -x c++-header)
  set(CMAKE_CXX_COMPILE_OPTIONS_USE_PCH -Xclang -include-pch -Xclang <PCH_FILE>)
endif()
