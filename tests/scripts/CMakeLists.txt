# The scripts that guard everything else.
raftkv_pytest(scripts_lint test_lint.py 600)
raftkv_pytest(scripts_make_test test_make_test.py 600)
raftkv_pytest(scripts_libraries test_libraries.py 600)
set_property(TEST scripts_lint scripts_make_test APPEND PROPERTY LABELS slow)
raftkv_tier(ecosystem scripts_lint)
raftkv_tier(e2e scripts_make_test)
