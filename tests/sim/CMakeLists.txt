raftkv_test(sim_test OPTIMIZED
  SOURCES bad_days_test.cc checker_test.cc cluster_test.cc disk_test.cc env_test.cc failover_test.cc manifest_failure_test.cc timed_test.cc watcher_test.cc
          filling_disks_test.cc sick_members_test.cc ${CMAKE_SOURCE_DIR}/src/sim/machine/seams.cc
  DEPENDS raftkv_sim
  PERF SimClusterTest.RandomSeeds  # It differs from run to run, so CI must not depend on it.
  TIMEOUT 900)
set_source_files_properties(${CMAKE_SOURCE_DIR}/src/sim/machine/seams.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
target_link_libraries(sim_test PRIVATE ${CMAKE_DL_LIBS})
set_target_properties(sim_test PROPERTIES ENABLE_EXPORTS TRUE)

find_package(Python3 REQUIRED COMPONENTS Interpreter)
add_test(NAME Sim.MutationsAreNotFoundByMistake
  COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/sim_mutations_test.py)
