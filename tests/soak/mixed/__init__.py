"""The parts of test_hours.py: the load, what happens to the cluster, and the report."""
