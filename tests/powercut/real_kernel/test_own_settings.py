"""raftkv-powercut tests the user's settings, however they are given."""

import re
import shlex

import pytest
from tool import powercut, run

ETCD = ("--system", "etcd", "--scenarios", "puts", "--cuts", 3)


def test_etcd_passes_in_an_environment_that_was_not_meant_for_the_test(tmp_path, monkeypatch):
    strays = {"ETCD_WAL_DIR": tmp_path / "wal", "ETCD_MAX_WALS": "many", "ETCD_MAX_TXN_OPS": 1, "ETCD_VER": "v3"}
    for name, value in (strays | {"ETCD_MAX_SNAPSHOTS": 7}).items():
        monkeypatch.setenv(name, str(value))
    code, said = powercut(*ETCD)
    assert code == 0 and "\nsetting: ETCD_MAX_SNAPSHOTS=7" in said and not (tmp_path / "wal").exists()
    assert all(re.search(f"\nNOT TESTED: .*{name}", said) for name in strays)


def test_etcd_fails_without_fsync_by_variable_and_so_does_the_replay(tmp_path, monkeypatch):
    monkeypatch.setenv("ETCD_UNSAFE_NO_FSYNC", "true")
    code, said = powercut(*ETCD, "--dir", tmp_path)
    assert code == 1 and "\nsetting: ETCD_UNSAFE_NO_FSYNC=true" in said
    monkeypatch.delenv("ETCD_UNSAFE_NO_FSYNC")
    code, said = run(*shlex.split(re.search("replay: (.*)", said)[1]))
    assert code == 1 and "\nsetting: ETCD_UNSAFE_NO_FSYNC=true" in said


@pytest.mark.parametrize("flag", ["--unsafe-no-fsync", "--config-file=etcd.yml"])
def test_etcd_fails_without_fsync_by_flag_or_file(tmp_path, monkeypatch, flag):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "etcd.yml").write_text("name: mine\nunsafe-no-fsync: true\n")
    code, said = powercut(*ETCD, "--node-flag", flag, "--dir", tmp_path)
    assert code == 1 and re.search("\nsetting: -*unsafe-no-fsync", said)


def test_etcd_passes_with_a_config_file_that_keeps_fsync(tmp_path):
    (tmp_path / "etcd.yml").write_text("name: mine\nunsafe-no-fsync: false\n")
    code, said = powercut(*ETCD, "--node-flag", f"--config-file={tmp_path}/etcd.yml")
    assert code == 0 and "\nsetting: unsafe-no-fsync: false" in said


def test_raftkv_passes_with_a_production_config_file(tmp_path):
    (tmp_path / "raftkv.toml").write_text(f'backup-to = "{tmp_path}/backup"\nheal = true\nhold-upgrades = true\n')
    code, said = powercut("--scenarios", "recovery,migration", "--cuts", 4, "--node-flag", "--unsafe-no-fsync",
                          "--node-flag", f"--config-file={tmp_path}/raftkv.toml")
    assert code == 0 and "\nsetting: heal = true" in said and not (tmp_path / "backup").exists()
    assert "setting: hold-upgrades = true (overridden by the scenario migration)" in said
    assert "NOT TESTED: --unsafe-no-fsync (raftkvd says that it ignores this)" in said


@pytest.mark.parametrize("system", ["raftkv", "etcd"])
@pytest.mark.parametrize("flag, message", [("--no-such-flag", "no-such-flag"), ("--max-request-bytes=9999", "largest")])
def test_a_flag_with_which_the_node_fails_is_refused_before_the_boot(system, flag, message):
    code, said = powercut("--system", system, "--node-flag", flag)
    assert code == 2 and message in said and "booted" not in said
