"""With -w json, every command of raftkvctl prints JSON on standard output, and nothing else."""

import json
import shlex
import signal
import subprocess

import pytest
from harness.backups import QUICK, wait_backed_up
from harness.cluster import BIN_DIR, STEADY
from harness.interface import from_help
from harness.ports import free_port
from harness.tools import raftkvctl, run_raftkvctl
from harness.wait import wait_until

pytestmark = [pytest.mark.raftkv_only, pytest.mark.deadline(240)]

# They run in this order, against one cluster.
COMMANDS = """
version
put k v
get k
txn
del k
undo --rev 2 k --yes
compact 2
status
health
endpoint status
endpoint health
top -n 2 --interval 100ms
doctor
alarm list
alarm disarm
hashkv
defrag
slow
clients
usage
locks
events
lease grant 60
lease list
lease timetolive {lease}
lease keep-alive --once {lease}
lease revoke {lease}
lease keep-alive {lease}
quota set p/ --keys 5
quota list
quota remove p/
limit set --address 192.0.2.1 --requests 5
limit list
limit remove --address 192.0.2.1
disconnect --address 192.0.2.1
upgrade status
upgrade finalize
snapshot save {tmp}/file
snapshot status {tmp}/file
snapshot restore {tmp}/file --data-dir {tmp}/one
snapshot restore {tmp}/file --data-dir {tmp}/one --keep-existing
backup now
backup list {tmp}/backup
backup verify {tmp}/backup
backup restore {tmp}/backup --data-dir {tmp}/two
backup restore {tmp}/backup --data-dir {tmp}/two --keep-existing
backup restore {tmp}/backup --out {tmp}/restored
migrate --once --from {source} --to {target}
certs create --dir {tmp}/certs --member n1=127.0.0.1 --client root
certs show --dir {tmp}/certs
certs renew --dir {tmp}/certs
certs renew --dir {tmp}/certs n1
certs revoke --dir {tmp}/certs n1
member list
member add n2 --learner --peer-urls {second}
member promote n2
move-leader n2
move-leader n1
member replace n2 n1 --peer-urls {first} --yes
member add n3 --learner --peer-urls {unused}
member update {added} --peer-urls {unused}
member heal {added}
member remove {added}
member set n1={first}
member set n1={first} --only-if-exists {tmp}/none
site set east n1
site list
site switch east
site unset n1
prefer-leader n1
role add r
role grant-permission r read k
role get r
role list
user add u:p
user passwd u --interactive=false
user grant-role u r
user get u
user list
user revoke-role u r
role revoke-permission r k
role delete r
user delete u
user add root:p
auth enable
auth status --user root:p
auth disable --user root:p
""".strip().splitlines()
# These run until Ctrl-C.
ENDLESS = ["watch k --rev 2", "lock name", "elect name value"]
TESTED_ELSEWHERE = {
    "backup take-over",  # needs a cluster that has moved: backup/test_backup_owner.py
    "recover", "rollback accept", "rollback reject", "site take-over",
}


def test_every_command_in_the_help_is_tried():
    listed = {line.removeprefix("command raftkvctl ") for line in from_help(BIN_DIR, ["raftkvctl"])
              if line.startswith("command ")}
    assert len(listed) > 50
    tried = [*COMMANDS, *ENDLESS, *TESTED_ELSEWHERE, "compaction"]
    assert not {name for name in listed if not any(f"{line} ".startswith(f"{name} ") for line in tried)}


@pytest.mark.insecure("sets up logins by itself")
def test_every_command_prints_only_json(make_cluster, tmp_path):
    cluster = make_cluster(1, **STEADY, bcrypt_cost=4, backup_to=tmp_path / "backup", **QUICK).start()
    node, second = cluster.nodes[0], cluster.prepare_node("n2")
    target = make_cluster(1, initial_cluster_token="target").start().nodes[0]
    words = {"tmp": tmp_path, "source": node.address, "target": target.address, "first": node.peer_url,
             "second": second.peer_url, "unused": f"http://127.0.0.1:{free_port()}"}
    wait_backed_up(node)
    for line in COMMANDS:
        arguments = [*shlex.split(line.format(**words)), "-w", "json", "--command-timeout=30s"]
        if line.startswith("member promote"):
            second.start().wait_for_log("raft role=")
            printed = wait_until(lambda: run_raftkvctl([node], *arguments).stdout, "n2 has caught up", 30, 0.2)
        else:
            printed = raftkvctl([node], *arguments, stdin=b"\n\n\n" if line == "txn" else b"p\n")
        try:
            first, *_ = [json.loads(each) for each in printed.splitlines()]
        except ValueError:
            pytest.fail(f"raftkvctl {line} -w json has printed {printed!r}")
        assert isinstance(first, (dict, list)), line
        if line.startswith("lease grant"):
            words["lease"] = f"{first['ID']:x}"
        elif line.startswith("member add"):
            words["added"] = f"{first['member']['ID']:x}"
        elif line.startswith("member heal"):
            words["added"] = f"{first['id']:x}"
    for line in ENDLESS:
        with subprocess.Popen([BIN_DIR / "raftkvctl", f"--endpoints={node.address}", "-w", "json", *line.split()],
                              stdout=subprocess.PIPE) as process:
            printed = process.stdout.readline()
            process.send_signal(signal.SIGINT)
        assert json.loads(printed), line
