# Says which compilers and which language the sources need.
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)

set(oldest_GNU 16)
set(oldest_Clang 22)
# The preset `arm64` is exempt: its programs run with Debian's C++ library, so it takes Debian's cross compiler.
if(NOT CMAKE_CROSSCOMPILING AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS "${oldest_${CMAKE_CXX_COMPILER_ID}}")
  message(FATAL_ERROR "raftkv needs GCC ${oldest_GNU} or clang ${oldest_Clang}, but ${CMAKE_CXX_COMPILER} has version "
    "${CMAKE_CXX_COMPILER_VERSION}. Put a newer c++ first on PATH, and run make clean")
endif()
