"""The Debian packages and the image's archives, read by the tools that people use. `make test-packaging` runs it."""

import json
import re
import shutil
import tempfile

import pytest
from containers import build_image
from harness.cluster import REPO
from installation import PRESET, needs_build, run

pytestmark = [needs_build, pytest.mark.deadline(200)]


def test_the_packages_name_what_they_contain(tmp_path):
    run("cpack", "--config", REPO / "build" / PRESET / "CPackConfig.cmake", "-B", tmp_path)
    for name in ("raftkv-server", "raftkv-tools"):
        package, = tmp_path.glob(f"{name}_*.deb")
        assert run("dpkg-deb", "--field", package, "Section") == "database\n"
        sources = run("dpkg-deb", "--field", package, "Built-Using").strip().split(", ")
        run("dpkg-deb", "--extract", package, tmp_path / name)
        licences = (tmp_path / name / "usr/share/doc" / name / "copyright").read_text()
        assert sources == re.findall(r"^(\S+ \(= \S+\)): ", licences, re.M)
        sbom = json.loads((tmp_path / name / "usr/share/doc" / name / "sbom.cdx.json").read_text())
        assert set(sources) < {f"{library['name']} (= {library['version']})" for library in sbom["components"]}
        runtime = tmp_path / name / "usr/lib/raftkv" / f"{name.removeprefix('raftkv-')}-runtime"
        assert {file.name for file in runtime.iterdir()} == {"libstdc++.so.6", "libgcc_s.so.1"}
    for file in ("etc/raftkv/raftkv.toml", "usr/lib/systemd/system/raftkv.service", "usr/bin/raftkv-local"):
        assert (tmp_path / "raftkv-server" / file).is_file()


@pytest.mark.skipif(not shutil.which("podman"), reason="podman is not installed")
@pytest.mark.parametrize("image_format", ["docker", "oci"])
def test_podman_loads_the_image(image_format, tmp_path):
    archive = build_image(tmp_path, image_format)
    with tempfile.TemporaryDirectory() as storage:  # podman takes only a short path
        podman = ["podman", "--root", f"{storage}/root", "--runroot", f"{storage}/run", "--tmpdir", f"{storage}/tmp",
                  "--network-config-dir", f"{storage}/net", "--storage-driver=vfs", "--events-backend=none",
                  "--log-level=error"]
        try:
            tag = re.search(r"Loaded image.*/(raftkv:[\d.]+)", run(*podman, "load", "--quiet", "-i", archive))[1]
            image, = json.loads(run(*podman, "image", "inspect", tag))
        finally:
            run(*podman, "rmi", "--all", "--force")
    assert image["Config"]["Entrypoint"] == ["/usr/bin/raftkvd"]
    if image_format == "docker":
        assert '"Test": ["CMD", "/usr/bin/raftkvctl", "health"]' in json.dumps(image)
