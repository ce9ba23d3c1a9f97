"""The seeded comparison: random sequences of every call must get the same answers in every set-up, and from etcd.

generator.py makes a sequence of steps from a seed. comparison.py plays it on each set-up of setups.py, and compares
the answers. What may differ is listed in only two places: partial_calls.py between any two set-ups, and
etcd_differences.py between raftkv and etcd. The first line of each other module says what it is for.
"""
