# The scripts that guard everything else.
raftkv_pytest(scripts_lint test_lint.py 600)
raftkv_pytest(scripts_make_test test_make_test.py 600)
raftkv_pytest(scripts_libraries test_libraries.py 600)
raftkv_pytest(scripts_makefile test_makefile.py 60)
raftkv_pytest(scripts_release_check test_release_check.py 600)
raftkv_pytest(scripts_bounds test_bounds.py 600)
raftkv_tier(ecosystem scripts_lint)
raftkv_tier(e2e scripts_make_test scripts_release_check scripts_bounds)
if(NOT RAFTKV_CONDA)
  raftkv_pytest(scripts_sbom test_sbom.py 240)
  raftkv_tier(e2e scripts_sbom)
endif()

# This condition does not use RAFTKV_HARDENED, so that the test fails if cmake/Hardening.cmake wrongly skips a build.
if(RAFTKV_HARDEN AND CMAKE_BUILD_TYPE STREQUAL Release AND NOT RAFTKV_SANITIZE)
  raftkv_pytest(scripts_hardening test_hardening.py 120)
  set_property(TEST scripts_hardening PROPERTY ENVIRONMENT RAFTKV_BUILD=${CMAKE_BINARY_DIR} READELF=${CMAKE_READELF})
endif()
