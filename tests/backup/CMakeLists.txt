# The cases that need a server exist only when tests/e2e/backup/place_cases.py runs this program.
raftkv_test(backup_test
  SOURCES s3_listing_test.cc s3_rules_test.cc web_identity_test.cc
          directory_place_test.cc encrypted_place_test.cc place_contract_test.cc place_options_test.cc
          s3_faults_test.cc merging_test.cc planner_test.cc shipper_test.cc
          ${CMAKE_SOURCE_DIR}/src/sim/recovery/memory_place.cc
  DEPENDS raftkv_backup raftkv_places)
