"""What the end-to-end tests share: real processes, real clients, recorded histories.

Begin with cluster.py, which runs nodes, and client.py, which calls them. production.py has their default
set-up. The first line of each other module says what it is for. The fixtures are in ../conftest.py.

Environment:
  RAFTKV_BIN_DIR    where raftkvd, raftkvctl and raftkv-dump are (default: build/release/bin)
  RAFTKV_E2E_LOGS   where logs of failed tests are kept (default: build/e2e-logs)
  RAFTKV_E2E_KEEP   1: keep the data directories of failed tests too
  RAFTKV_E2E_ETCD   path of an etcd binary: run it in place of raftkvd. Tests of what only raftkv
                    has are skipped; the others show that they expect what etcd does.
  RAFTKV_PERF       1: judge the tight bounds on time, memory and background work, as make test-perf does
  RAFTKV_PROCESSORS replaces the ETCD_PROCESSORS that ctest sets for each tier
  RAFTKV_SANITIZE   not empty: raftkvd was built with sanitizers. Time limits are longer, and a
                    cluster ends with SIGTERM, so that the stop is checked too.
  RAFTKV_SEED       run only this seed of the crash test
"""
