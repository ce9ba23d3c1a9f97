# The scripts that guard everything else.
raftkv_pytest(scripts_lint test_lint.py 180)
