# Says which compilers and which language the sources need.
set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)

# A GCC that was built for an old glibc, as conda-forge's is, leaves these off. Timed waits then follow the wall clock,
# and when that is set back, a member's timers stop for as long.
add_compile_definitions(_GLIBCXX_USE_PTHREAD_COND_CLOCKWAIT _GLIBCXX_USE_PTHREAD_MUTEX_CLOCKLOCK
  _GLIBCXX_USE_PTHREAD_RWLOCK_CLOCKLOCK)

set(oldest_GNU 16)
set(oldest_Clang 22)
# The preset `arm64` is exempt: its programs run with Debian's C++ library, so it takes Debian's cross compiler.
if(NOT CMAKE_CROSSCOMPILING AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS "${oldest_${CMAKE_CXX_COMPILER_ID}}")
  message(FATAL_ERROR "raftkv needs GCC ${oldest_GNU} or clang ${oldest_Clang}, but ${CMAKE_CXX_COMPILER} has version "
    "${CMAKE_CXX_COMPILER_VERSION}. Put a newer c++ first on PATH, and run make clean")
endif()

# Only installed programs have their own copy of the compiler's library. Waiting on an atomic needs that of GCC 16.
if(NOT CMAKE_CROSSCOMPILING)
  include(CheckSourceRuns)
  check_source_runs(CXX "#include <atomic>\nint main() { std::atomic<int> a{1}; a.notify_all(); a.wait(0); }" RAFTKV_PROGRAMS_RUN)
  if(NOT RAFTKV_PROGRAMS_RUN)
    unset(RAFTKV_PROGRAMS_RUN CACHE)
    message(FATAL_ERROR "What ${CMAKE_CXX_COMPILER} builds does not run. If the system's libstdc++.so.6 is older than "
      "the compiler's, name the compiler's folder of libraries in a file in /etc/ld.so.conf.d, and run ldconfig")
  endif()
endif()
