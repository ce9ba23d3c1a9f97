# The scripts that guard everything else.
raftkv_pytest(scripts_lint test_lint.py 180)
raftkv_pytest(scripts_make_test test_make_test.py 180)
set_tests_properties(scripts_lint scripts_make_test PROPERTIES LABELS slow)
