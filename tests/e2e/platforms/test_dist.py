"""The build with conda-forge's libraries, in a root that has only glibc 2.34 and a shell. make test-dist runs it."""

import json
import os
import pathlib
import re
import shlex
import shutil
import ssl
import sys

import pytest
from harness import ports
from harness.certificates import Authority
from harness.cluster import REPO
from harness.s3_mock import S3Mock
from harness.wait import wait_until

sys.path.append(str(REPO / "tests/e2e/packaging"))
from installation import Installation, files_in, run  # noqa: E402

DIST = REPO / "build/dist"
SHELL = REPO / "build/conda-shell"
PREFIX = pathlib.Path("/opt/my programs")

pytestmark = [pytest.mark.deadline(200), pytest.mark.skipif(not SHELL.exists(), reason="make test-dist prepares it"),
              pytest.mark.insecure("uses the settings that are shipped")]


@pytest.fixture(scope="module")
def unpacked(tmp_path_factory):
    folder = tmp_path_factory.mktemp("dist")
    archive = run("sha256sum", "--check", "SHA256SUMS", cwd=DIST).split(":")[0]
    run("tar", "-xf", DIST / archive, "-C", folder, "--strip-components=1")
    return folder


@pytest.fixture
def installed(unpacked, tmp_path):
    return in_bare_root(unpacked, tmp_path)


def in_bare_root(unpacked, tmp_path):
    assert shutil.which("bwrap"), "install bubblewrap"
    (tmp_path / "etc").mkdir()
    # The commands have their own libraries in /shell/lib, where our programs don't look.
    return Installation(
        ["bwrap", "--die-with-parent", "--unshare-user", "--uid", "1000", "--dev", "/dev", "--bind", "/proc", "/proc",
         "--tmpfs", "/tmp", "--ro-bind", SHELL / "x86_64-conda-linux-gnu/sysroot/lib64", "/lib64",
         "--ro-bind", SHELL, "/shell", "--symlink", "shell/bin", "/bin", "--ro-bind", tmp_path / "etc", "/etc",
         "--ro-bind", unpacked, PREFIX, "--bind", tmp_path, "/work", "--chdir", "/work"], PREFIX, tmp_path)


def test_only_glibc_comes_from_the_system(installed):
    assert "version 2.34" in run(*installed.sandbox, "/lib64/libc.so.6")
    for program in ("raftkvd", "raftkvctl", "raftkv-dump", "raftkv-check", "raftkv-bench", "raftkv-torture"):
        assert program in installed.run(program, "--help")
        loaded = run(*installed.type(f"env LD_TRACE_LOADED_OBJECTS=1 {program}"))
        foreign = set(re.findall(rf"lib(\S+)\.so\S* => (?!{PREFIX})", loaded))
        assert {"c"} <= foreign <= {"c", "dl", "m", "pthread", "resolv", "rt", "util"}


def test_no_library_looks_into_the_build_directory(unpacked):
    libraries = list(unpacked.glob("lib/raftkv/lib/*"))
    assert libraries and not [file.name for file in libraries if os.fsencode(REPO / "build") in file.read_bytes()]


def test_it_has_the_licences(unpacked):
    assert (unpacked / "LICENSE").is_file()
    for name in ("rocksdb", "libgrpc", "openssl", "libstdcxx", "cli11", "cpp-httplib", "wslay", "dygraphs"):
        assert any(b"Copyright" in file.read_bytes() for file in (unpacked / "share/licenses" / name).rglob("*")
                   if file.is_file() and "recipe" not in file.parts), name


def test_its_sbom_names_every_library_that_has_a_licence(unpacked):
    libraries = json.loads((unpacked / "sbom.cdx.json").read_text())["components"]
    licensed = {folder.name for folder in (unpacked / "share/licenses").iterdir() if folder.is_dir()}
    assert licensed <= {library["name"] for library in libraries if library["version"]}


def test_a_cluster_its_page_and_the_dump_tool(installed):
    installed.check_cluster_page_and_dump()


def test_make_install_brings_the_libraries_and_uninstall_removes_them(tmp_path):
    prefix, work = tmp_path / "Ann's programs", tmp_path / "work"
    work.mkdir()
    (prefix / "bin").mkdir(parents=True, mode=0o700)
    (prefix / "bin/other").touch()
    (prefix / "man").mkdir()
    (prefix / "share").mkdir()
    (prefix / "share/man").symlink_to("../man")  # as in /usr/local on some systems
    make = ["make", "-C", REPO, f"PREFIX={prefix}", "RAFTKV_LIBRARIES=conda"]
    run(*make, "install")
    assert sorted(os.listdir(prefix)) == ["bin", "lib", "man", "share"]
    assert (prefix / "bin").stat().st_mode & 0o777 == 0o700
    assert {"LICENSE", "licenses", "sbom.cdx.json"} <= set(os.listdir(prefix / "share/doc/raftkv-server"))
    installed = in_bare_root(prefix, work)
    with installed.local_cluster(f"raftkv-local --data-dir running --port {ports.free_ports(9)}"):
        run(*make, "install")
    installed.check_cluster_page_and_dump()
    run(*make, "uninstall")
    assert files_in(prefix) == {"bin/other", "share/man"} and not (prefix / "lib/raftkv").exists()


def test_torture(installed):
    installed.check_torture()


def test_healing_and_a_backup_over_tls_with_the_systems_cas(installed, tmp_path):
    def trust(authority_file, path):
        (tmp_path / path).parent.mkdir(parents=True)
        return pathlib.Path(shutil.copy(authority_file, tmp_path / path))

    authority = Authority(tmp_path / "ca")
    certificate = authority.issue("store")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate.cert, certificate.key)
    as_on_rhel = trust(authority.cert, "etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem")
    with S3Mock(tls=context) as store:
        place, port = store.place("dist"), ports.free_ports(9)
        for name, value in store.environment.items():
            installed.sandbox += ["--setenv", name, value]
        line = f"env ETCD_HEAL=true ETCD_BACKUP_TO={place} raftkv-local --tls --port {port}"
        with installed.local_cluster(line) as said:
            ctl = [*shlex.split(re.search(r"try: +(.*) put", said())[1]), "--command-timeout=60s"]
            installed.run(*ctl, "put", "greeting", "hello")

            # A running node heals by starting its own program again.
            installed.run(*ctl, "member", "heal", "n2", "--yes")
            wait_until(lambda: list(tmp_path.glob("raftkv-data/n2/set-aside.*")), "n2 has given up its data", 60)
            with as_on_rhel.open("a") as file:
                file.write((tmp_path / "raftkv-data/certs/ca.crt").read_text())
            without_ca = ctl[ctl.index("--cert"):]
            read = ["raftkvctl", f"--endpoints=https://127.0.0.1:{port + 3}", *without_ca, "get", "greeting"]
            wait_until(lambda: installed.run(*read, code=None) == "greeting\nhello\n",
                       lambda: installed.run(*read, code=None), 60, poll_s=0.5)
            installed.run(*ctl, "backup", "now")

        as_on_rhel.unlink()
        assert "certificate" in installed.run("raftkvctl", "backup", "list", place, code=1)
        trust(authority.cert, "etc/ssl/certs/ca-certificates.crt")
        installed.run("raftkvctl", "backup", "restore", place, "--name", "n1", "--data-dir", "restored",
                      "--initial-cluster-token", "restored")
    assert "hello" in installed.run("raftkv-dump", "keys", "restored", "--values")
    installed.run("raftkv-dump", "verify", "raftkv-data/n2", "--deep")
