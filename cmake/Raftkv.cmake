# How this project's targets are made: the same warnings everywhere, one include root.

# A newer compiler's warnings must not stop a user's build. scripts/build turns this on in CI.
option(RAFTKV_WERROR "Treat warnings as errors" OFF)

# Debian's Abseil includes <ciso646>, which answers with a #warning, in generated code too.
add_compile_options(-Wno-cpp)

# Options for our own code only; generated code is compiled without them.
add_library(raftkv_options INTERFACE)
target_compile_options(raftkv_options INTERFACE
  -Wall -Wextra -Wshadow -Wnon-virtual-dtor -Woverloaded-virtual -Wimplicit-fallthrough
  # g++ decides what is a warning, because clang objects to libstdc++ itself. clang only checks the locks
  # (src/common/machine/mutex.h).
  "$<IF:$<CXX_COMPILER_ID:GNU>,$<$<BOOL:${RAFTKV_WERROR}>:-Werror>,-Wno-everything;-Werror=thread-safety>"
  # Members left out of a designated initializer have their defaults, which is the point of them.
  -Wno-missing-field-initializers
  # g++ gives this for members of a std::variant that is moved, wrongly, as soon as it optimizes.
  # valgrind and the sanitizers find the real ones.
  $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
target_include_directories(raftkv_options INTERFACE ${CMAKE_SOURCE_DIR}/src)

# An updated archive has the date of its package's build, which may be older than our programs. dpkg's list of the
# package's files has the date of the update.
foreach(package IN LISTS RAFTKV_STATIC_PACKAGES)
  file(GLOB lists /var/lib/dpkg/info/${package}.list /var/lib/dpkg/info/${package}:*.list)
  set_property(TARGET raftkv_options APPEND PROPERTY INTERFACE_LINK_DEPENDS ${lists})
endforeach()

# Trades the compiler's memory for time, unless the machine has little of it. Each unit of a library
# costs 5 to 10 s for the headers and templates of protobuf, RocksDB and gRPC alone. And by default
# g++ collects its garbage from 128 MiB on, which takes a tenth of its time.
cmake_host_system_information(RESULT memory_mib QUERY TOTAL_PHYSICAL_MEMORY)
option(RAFTKV_SMALL_UNITS "Compile few files as one, so that an edit recompiles little" OFF)
if(memory_mib GREATER 3500 AND NOT RAFTKV_SMALL_UNITS)
  set(RAFTKV_FILES_PER_UNIT 40)
  add_compile_options($<$<CXX_COMPILER_ID:GNU>:--param=ggc-min-heapsize=1048576>)
else()
  set(RAFTKV_FILES_PER_UNIT 8)  # parts of the same units, so that no other names collide
endif()

if(RAFTKV_FAST)
  # Leaves out the debug checks in protobuf's and Abseil's headers. RAFTKV_CHECK stays. Newer versions of
  # Abseil need the same setting as their library, or they report deadlocks among mutexes that are gone.
  if(absl_VERSION VERSION_LESS 20230000)
    add_compile_definitions(NDEBUG)
  endif()
  # Our large units use up g++'s budget for inlining, after which it calls even string_view::substr.
  add_compile_options(-fno-plt
    "$<$<CXX_COMPILER_ID:GNU>:--param=inline-unit-growth=200;--param=early-inlining-insns=14>")
endif()

# The options for code that runs seldom and takes long to optimize.
set(RAFTKV_COLD_CODE $<$<CONFIG:Release>:-O1>)
# The same for tools, except in the build for packages and benchmarks.
set(RAFTKV_TOOL_CODE $<$<NOT:$<BOOL:${RAFTKV_FAST}>>:${RAFTKV_COLD_CODE}>)
# Most tests take far longer to optimize than to run. The libraries that they test stay optimized.
set(RAFTKV_TEST_CODE -O0)
if(RAFTKV_HARDENED)
  list(APPEND RAFTKV_TEST_CODE -U_FORTIFY_SOURCE)  # glibc warns that it can't fortify unoptimized code
endif()

# scripts/test gives ctest two slots for each processor. A test that mostly waits takes one of them,
# and a test that computes takes this many.
set(RAFTKV_BUSY_TEST 2)

# Known bugs that can be switched on, for scripts/sim-mutations alone (src/common/mutation.h).
option(RAFTKV_MUTATIONS "Build with known bugs to put back" OFF)
if(RAFTKV_MUTATIONS)
  add_compile_definitions(RAFTKV_MUTATIONS)
endif()

# Sanitizers, chosen by a preset. Everything in the process must be built with them.
set(RAFTKV_SANITIZE "" CACHE STRING "Sanitizers, as in -fsanitize=")
if(RAFTKV_SANITIZE)
  add_compile_options(-fsanitize=${RAFTKV_SANITIZE} -fno-omit-frame-pointer -fno-sanitize-recover=all)
  add_link_options(-fsanitize=${RAFTKV_SANITIZE})
  # g++ defines these by itself, and clang does not.
  if(RAFTKV_SANITIZE MATCHES thread)
    add_compile_definitions(__SANITIZE_THREAD__=1)
  elseif(RAFTKV_SANITIZE MATCHES address)
    add_compile_definitions(__SANITIZE_ADDRESS__=1 _GLIBCXX_ASSERTIONS)
    if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_GENERATOR STREQUAL "Ninja")
      # ccache 4.7 hashes this option's text and not its file. So the path is relative, and names the content.
      file(MD5 ${CMAKE_SOURCE_DIR}/tests/ubsan.ignore digest)
      configure_file(${CMAKE_SOURCE_DIR}/tests/ubsan.ignore ubsan-${digest}.ignore COPYONLY)
      add_compile_options(-fsanitize-ignorelist=ubsan-${digest}.ignore)
    endif()
    # For the few libraries in which random tests spend their time.
    set(RAFTKV_HOT_CODE -O1)
  endif()
endif()

# raftkv_library(name SOURCES a.cc ... [DEPENDS other ...])
function(raftkv_library name)
  cmake_parse_arguments(ARG "" "" "SOURCES;DEPENDS" ${ARGN})
  add_library(${name} STATIC ${ARG_SOURCES})
  set_target_properties(${name} PROPERTIES UNITY_BUILD_BATCH_SIZE ${RAFTKV_FILES_PER_UNIT})
  target_link_libraries(${name} PUBLIC ${ARG_DEPENDS} PRIVATE raftkv_options)
  target_include_directories(${name} PUBLIC ${CMAKE_SOURCE_DIR}/src)
endfunction()

# raftkv_binary(name SOURCES a.cc ... [DEPENDS other ...]): a program for users, in <build>/bin.
function(raftkv_binary name)
  cmake_parse_arguments(ARG "" "" "SOURCES;DEPENDS" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  target_link_libraries(${name} PRIVATE ${ARG_DEPENDS} raftkv_options)
  set_target_properties(${name} PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
endfunction()

# What `make test` builds.
add_custom_target(main_tier)

# raftkv_tier(main|e2e|ecosystem|perf test...): puts ctest tests into a tier (scripts/test-tiers). `make test` runs
# all that are in no other tier, so a test can't be in none.
function(raftkv_tier tier)
  set_property(TEST ${ARGN} APPEND PROPERTY LABELS tier_${tier})
  if(tier STREQUAL perf)
    set_tests_properties(${ARGN} PROPERTIES RUN_SERIAL TRUE)
  endif()
endfunction()

# raftkv_test(name [OPTIMIZED] SOURCES a.cc ... [DEPENDS other ...] [TIMEOUT seconds]): a GoogleTest program, with
# its name as the label of its tests. Its files are compiled as one, so their private names must differ.
# Each program costs 6 s to compile in each build, so add a file to an existing one where you can.
# A TIMEOUT marks a slow program: its tests start first, one by one.
# OPTIMIZED is for one that computes for minutes. The linker takes the first copy of each template, which is
# the test's, so an unoptimized test also slows the libraries.
# Its tests are in `make test`, except those that match the GoogleTest patterns after E2E or PERF.
function(raftkv_test name)
  cmake_parse_arguments(ARG "OPTIMIZED" "TIMEOUT" "SOURCES;DEPENDS;E2E;PERF" ${ARGN})
  add_executable(${name} ${ARG_SOURCES})
  target_compile_options(${name} PRIVATE ${RAFTKV_TEST_CODE})
  if(ARG_OPTIMIZED)
    target_compile_options(${name} PRIVATE -O1)
  endif()
  set_target_properties(${name} PROPERTIES UNITY_BUILD_BATCH_SIZE ${RAFTKV_FILES_PER_UNIT})
  target_link_libraries(${name} PRIVATE ${ARG_DEPENDS} raftkv_options source_path GTest::gmock GTest::gtest_main)
  target_include_directories(${name} PRIVATE ${CMAKE_SOURCE_DIR}/tests)

  # ONLY=FILE finds the program by these labels.
  file(RELATIVE_PATH folder ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR})
  list(FILTER ARG_SOURCES EXCLUDE REGEX "^/")
  list(TRANSFORM ARG_SOURCES PREPEND ${folder}/)
  if(RAFTKV_SANITIZE)
    set(ARG_E2E "")  # scripts/sanitizers makes its own choice.
  endif()
  set(elsewhere ${ARG_E2E} ${ARG_PERF})
  if(NOT "*" IN_LIST elsewhere)
    add_dependencies(main_tier ${name})
    raftkv_add_cases(${name} main "-${elsewhere}" "${ARG_TIMEOUT}" ${ARG_SOURCES})
  endif()
  if(ARG_E2E)
    raftkv_add_cases(${name} e2e "${ARG_E2E}" "${ARG_TIMEOUT}" ${ARG_SOURCES})
  endif()
  if(ARG_PERF)
    raftkv_add_cases(${name} perf "${ARG_PERF}" "${ARG_TIMEOUT}" ${ARG_SOURCES})
  endif()
endfunction()

# Registers those tests of a program with ctest that match the patterns. Further arguments are labels.
function(raftkv_add_cases program tier patterns timeout)
  list(JOIN patterns ":" filter)
  set(labels ${program} tier_${tier} ${ARGN})
  if(NOT timeout)
    set(timeout 240)
  elseif(NOT RAFTKV_SANITIZE AND tier STREQUAL main)
    list(TRANSFORM labels PREPEND "LABELS;")
    gtest_discover_tests(${program} TEST_FILTER "*${filter}" NO_PRETTY_VALUES
      PROPERTIES TIMEOUT ${timeout} PROCESSORS ${RAFTKV_BUSY_TEST} ${labels} COST ${timeout}
      DISCOVERY_TIMEOUT 60)
    return()
  endif()
  # Starting and ending a process takes longer than most tests. So each ctest test runs a third of the
  # program, and leaves the single results where those of pytest go.
  set(name ${program})
  set(cost 1)  # These start last, and fill the gaps beside the end-to-end suites.
  if(RAFTKV_SANITIZE OR NOT tier STREQUAL main)
    set(cost ${timeout})
  endif()
  if(NOT tier STREQUAL main)
    string(APPEND name _${tier})
    list(APPEND labels slow)
  endif()
  # The flag would override GTEST_FILTER, which scripts/sanitizers sets.
  set(filter_flag "")
  if(NOT filter STREQUAL "-")
    set(filter_flag --gtest_filter=${filter})
  endif()
  math(EXPR timeout "${timeout} * 4")
  foreach(part RANGE 2)
    add_test(NAME ${name}.${part} COMMAND ${program} ${filter_flag} --gtest_brief=1
      --gtest_output=xml:${CMAKE_BINARY_DIR}/pytest-results/${name}.${part}.xml)
    set_tests_properties(${name}.${part} PROPERTIES TIMEOUT ${timeout} PROCESSORS ${RAFTKV_BUSY_TEST}
      LABELS "${labels}" COST ${cost} ENVIRONMENT "GTEST_TOTAL_SHARDS=3;GTEST_SHARD_INDEX=${part}")
    raftkv_tier(${tier} ${name}.${part})
  endforeach()
endfunction()
include(GoogleTest)

set(RAFTKV_PYTHON /usr/bin/python3 CACHE FILEPATH "The Python that has pytest and etcd's client")

# raftkv_pytest(name file timeout [argument...]): one ctest test that runs a file with pytest.
# The results of the single tests go to <build>/pytest-results, so that they can be counted.
function(raftkv_pytest name file timeout)
  add_test(NAME ${name}
    COMMAND ${RAFTKV_PYTHON} -B -m pytest -q -p no:cacheprovider
            --junitxml=${CMAKE_BINARY_DIR}/pytest-results/${name}.xml ${file} ${ARGN}
    WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  file(RELATIVE_PATH path ${CMAKE_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR}/${file})
  set_tests_properties(${name} PROPERTIES TIMEOUT ${timeout} LABELS ${path})
endfunction()
