"""The user's settings reach raftkv-powercut's nodes, or the report says why they don't."""

import json
import pathlib
import types

import pytest
from powercut.config_file import read_config
from powercut.nodes import Node
from powercut.options import parse_options
from powercut.processes import CannotRun
from powercut.recording import Recording, Setup, read_recording
from powercut.report import settings_lines
from powercut.settings import gather
from powercut.stage import Stage

PACKAGED = pathlib.Path(__file__).resolve().parents[2] / "packaging/server/raftkv.toml"


def settings_of(line="", **environment):
    options = parse_options("1", line.split())
    return gather(options.system, options.node_flag, options.node_env, environment)


def launch(settings, program="raftkvd"):
    return Node(program, "127.0.0.1", 1, 1, [], settings.passed).launch("/data", 20, "/config")


def report(settings, *recordings):
    return "\n".join(settings_lines(settings, recordings))


def stage(folder, settings, scenario="puts"):
    setup = Setup(scenario, "raftkv", "", "6.1", "ext4", "defaults", "", 1)
    return Stage(types.SimpleNamespace(kit=None, folder=folder), setup, settings.passed)


def record(folder, settings, scenario, *flags):
    made = stage(folder, settings, scenario)
    return Recording(folder, made.setup, [made.node(*flags)], [], {})


def test_flags_and_variables_reach_the_node_and_a_flag_wins():
    settings = settings_of("--node-flag --heal --node-flag=--max-wals=2 --node-env GOGC=5", HOME="/home", RAFTKV_A="b",
                           ETCD_UNSAFE_NO_FSYNC="true", ETCD_MAX_WALS="9", ETCDCTL_API="3", ETCD_CORS="")
    assert set(launch(settings).arguments[-2:]) == {"--heal", "--max-wals=2"}
    assert launch(settings).variables == {"ETCD_UNSAFE_NO_FSYNC": "true", "RAFTKV_A": "b", "GOGC": "5"}
    assert "setting: ETCD_UNSAFE_NO_FSYNC=true" in report(settings)
    assert "NOT TESTED: ETCD_MAX_WALS (--max-wals overrides it)" in report(settings)


@pytest.mark.parametrize("name", [
    *(each[2:].partition("=")[0] for each in launch(settings_of()).arguments), "wal-dir", "backup-to", "audit-log",
    "discovery-srv", "listen-metrics-urls", "peer-key-file", "auto-tls", "log-outputs", "force-new-cluster", "version"])
def test_a_clash_is_refused_on_the_command_line_and_reported_if_it_is_inherited(name):
    variable = "ETCD_" + name.upper().replace("-", "_")
    for line in (f"--node-flag --{name}=x", f"--node-flag -{name}=x", f"--node-env {variable}=x"):
        with pytest.raises(CannotRun, match="can't test .* Leave it out"):
            settings_of(line)
    inherited = settings_of(**{variable: "x"})
    assert inherited.passed == [] and report(inherited).startswith(f"NOT TESTED: {variable} (")


def test_secrets_are_neither_printed_nor_recorded(tmp_path):
    settings = settings_of(ETCD_ROOT_PASSWORD="hunter2", ETCD_BACKUP_S3_SECRET_KEY="hunter2", RAFTKV_TOKEN="hunter2",
                           ETCD_ENDPOINT="http://root:hunter2@localhost", ETCD_AUTH_TOKEN_TTL="60")
    record(tmp_path, settings, "puts").save()
    assert "hunter2" not in report(settings) + (tmp_path / "recording.json").read_text()
    assert "ETCD_ROOT_PASSWORD" in report(settings) and "setting: ETCD_AUTH_TOKEN_TTL=60" in report(settings)


def test_the_packaged_config_file_is_tested_without_its_directory_and_hides_variables(tmp_path):
    (tmp_path / "file").write_text(PACKAGED.read_text() + "heal = true\n")
    settings = settings_of(ETCD_CONFIG_FILE=str(tmp_path / "file"), ETCD_PROCESSORS="1")
    started = launch(settings)
    assert (started.config, started.variables, started.arguments[0]) == ("heal = true\n", {}, "--config-file=/config")
    assert "NOT TESTED: name, data-dir" in report(settings) and "NOT TESTED: ETCD_PROCESSORS" in report(settings)


def test_etcd_gets_everything_in_its_config_file(tmp_path):
    (tmp_path / "file").write_text("data-dir: /real\nunsafe-no-fsync: true\n")
    line = f"--system etcd --node-flag --config-file={tmp_path}/file"
    config = launch(settings_of(line), "etcd").config
    assert {"unsafe-no-fsync: true", 'data-dir: "/data/n1"', "heartbeat-interval: 20"} < set(config.splitlines())
    assert "/real" not in config
    with pytest.raises(CannotRun, match="ignores flags"):
        settings_of(f"{line} --node-flag --max-wals=1")


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("text, syntax, entries", [
    ("# x = 1\r\n---\r\na: 'b # c' # d\r\ne:\r\n- f\r\n\r\ng:\r\n  h: i", "yaml",
     {"a": "a: 'b # c'", "e": "e:\n- f", "g": "g:\n  h: i"}),
    ("  a: 1\n  b: 2", "yaml", {"a": "a: 1", "b": "b: 2"}),
    ('{"a": true, "b": "c"}', "yaml", {"a": "a: true", "b": 'b: "c"'}),
    ('; x: 1\na = "[:"\n  "b" = [\n"c",\n]\nheal', "toml", {"a": 'a = "[:"', "b": '"b" = [\n"c",\n]', "heal": "heal"})])
def test_a_config_file_is_divided_at_its_keys(tmp_path, text, syntax, entries, encoding):
    (tmp_path / "file").write_bytes(text.encode(encoding))
    assert read_config(tmp_path / "file") == (syntax, entries)


@pytest.mark.parametrize("text, problem", [(None, "No such file"), ("a: 1\n<<: {wal-dir: /real}", "line 2 is not")])
def test_an_unreadable_config_file_stops_only_a_command_that_names_it(tmp_path, text, problem):
    if text:
        (tmp_path / "file").write_text(text)
    with pytest.raises(CannotRun, match=problem):
        settings_of(f"--node-flag --config-file={tmp_path}/file")
    assert problem in report(settings_of(ETCD_CONFIG_FILE=f"{tmp_path}/file"))


def test_a_scenario_keeps_the_flags_that_it_needs_and_the_report_says_so(tmp_path):
    settings = settings_of(ETCD_MEMTABLE_BYTES="1GiB")
    puts, swap = record(tmp_path, settings, "puts", "--memtable-bytes=65536"), record(tmp_path, settings, "swap")
    assert report(settings, puts) == "NOT TESTED: ETCD_MEMTABLE_BYTES (overridden by the scenario puts)"
    assert report(settings, puts, swap) == "setting: ETCD_MEMTABLE_BYTES=1GiB (overridden by the scenario puts)"
    assert stage(tmp_path, settings).node(program="etcd").settings == []


def test_a_recording_keeps_its_settings_and_one_from_a_release_has_none(tmp_path):
    recording = record(tmp_path, settings_of("--node-flag --heal"), "puts")
    recording.save()
    assert read_recording(tmp_path) == recording
    notes = json.loads((tmp_path / "recording.json").read_text())
    del notes["nodes"][0]["settings"]
    (tmp_path / "recording.json").write_text(json.dumps(notes))
    assert read_recording(tmp_path).nodes[0].settings == []
