# The parts of raftkv-powercut that need no virtual machine. `make test-power` runs the folder real_kernel.
raftkv_pytest(powercut_parts test_parts.py 120)
raftkv_pytest(powercut_old_python test_old_python.py 120)
raftkv_tier(ecosystem powercut_old_python)  # that tier installs mypy
raftkv_pytest(powercut_distributions test_distributions.py 120)
raftkv_pytest(powercut_settings test_settings.py 120)
