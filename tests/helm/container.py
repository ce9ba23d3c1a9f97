"""Turns a container of a pod into a command line: with its variables, volumes, user, and a root like the image's."""

import base64
import os
import pathlib
import re
import shlex

from harness.cluster import BIN_DIR
from pod_network import GATEWAY

PROGRAMS = ("raftkvd", "raftkvctl")


class Missing(Exception):
    """An object that the pod needs does not exist."""


class Sandbox:
    """What the containers of one pod share."""

    def __init__(self, api, directory, pod, network_namespace):
        self.api, self.pod, self.network_namespace = api, pod, network_namespace
        self.claims = directory / "claims"
        self.dir = directory / pod["metadata"]["uid"]
        # Ids that the pod leaves open are filled in as OpenShift does.
        self.user = {"runAsUser": 1000680000, "runAsGroup": 0, "fsGroup": 1000680000} | pod["spec"]["securityContext"]

    def command(self, container, words=None):
        """Returns what runs the container's own command, or `words` as kubectl exec does."""
        variables = self._variables(container)
        words = words or [expand(word, variables) for word in container["command"] + container.get("args", [])]
        root = self.dir / container["name"]
        mounts = [(BIN_DIR / name, f"/usr/bin/{name}", True) for name in PROGRAMS]
        mounts += [(path, path, True) for path in ("/usr/lib", "/lib", "/lib64") if os.path.exists(path)]
        mounts += [(path, path, False) for path in ("/proc", "/dev/null", "/dev/urandom")]
        mounts += [(self._volume(mount["name"]), mount["mountPath"], mount.get("readOnly", False))
                   for mount in container.get("volumeMounts", [])]
        (root / "etc").mkdir(parents=True, exist_ok=True)
        if not (root / "etc/resolv.conf").exists():
            (root / "etc/resolv.conf").write_text(
                f"nameserver {GATEWAY}\noptions ndots:5\n"
                f"search {self.pod['metadata']['namespace']}.svc.cluster.local svc.cluster.local cluster.local\n")
        assert container["securityContext"]["readOnlyRootFilesystem"]
        steps = [["mount", "-o", "bind,ro", root, root]]
        for source, path, is_read_only in mounts:
            target = root / path.lstrip("/")
            target.parent.mkdir(parents=True, exist_ok=True)
            target.mkdir(exist_ok=True) if os.path.isdir(source) else target.touch()
            steps.append(["mount", "-o", "bind,ro" if is_read_only else "bind", source, target])
        steps.append(["exec", "env", "-i", "PATH=/usr/bin", *(f"{k}={v}" for k, v in variables.items()),
                      "/usr/sbin/chroot", "--userspec={runAsUser}:{runAsGroup}".format(**self.user),
                      f"--groups={self.user['fsGroup']}", root, *words])
        return ["nsenter", f"--net=/run/netns/{self.network_namespace}", "unshare", "--mount", "sh", "-ec",
                "\n".join(shlex.join(map(str, step)) for step in steps)]

    def _object(self, kind, name):
        found = self.api.find(f"/api/v1/namespaces/{self.pod['metadata']['namespace']}/{kind}/{name}")
        if found is None:
            raise Missing(f"{kind}/{name}")
        return found

    def _variables(self, container):
        variables = {}
        for entry in container["env"]:
            source = entry.get("valueFrom", {})
            if field := source.get("fieldRef"):
                variables[entry["name"]] = self.pod["metadata"][field["fieldPath"].removeprefix("metadata.")]
            elif ref := source.get("configMapKeyRef"):
                variables[entry["name"]] = self._object("configmaps", ref["name"])["data"][ref["key"]]
            elif ref := source.get("secretKeyRef"):
                try:
                    data = self._object("secrets", ref["name"])["data"]
                    variables[entry["name"]] = base64.b64decode(data[ref["key"]]).decode()
                except Missing:
                    if not ref.get("optional"):
                        raise
            else:
                variables[entry["name"]] = expand(entry["value"], variables)
        return variables

    def _volume(self, name):
        """Volumes belong to root, and the pod gets at them through its fsGroup."""
        volume = next(each for each in self.pod["spec"]["volumes"] if each["name"] == name)
        if claim := volume.get("persistentVolumeClaim"):
            path = self.claims / self._object("persistentvolumeclaims", claim["claimName"])["metadata"]["uid"]
            path.mkdir(parents=True, exist_ok=True)
            os.chown(path, 0, self.user["fsGroup"])
            path.chmod(0o2775)
            return path
        path = pathlib.Path(self.dir, "volumes", name)
        if not path.exists():
            source = volume.get("secret") or volume["configMap"]
            data = self._files(source)
            path.mkdir(parents=True)
            for key, value in data.items():
                (path / key).write_bytes(value)
                os.chown(path / key, 0, self.user["fsGroup"])
                (path / key).chmod(source["defaultMode"])
        return path

    def _files(self, source):
        is_secret = "secretName" in source
        try:
            found = self._object(*(("secrets", source["secretName"]) if is_secret else ("configmaps", source["name"])))
        except Missing:
            if source.get("optional"):
                return {}
            raise
        return {key: base64.b64decode(value) if is_secret else value.encode() for key, value in found["data"].items()}


def expand(text, variables):
    return re.sub(r"\$\((\w+)\)", lambda match: variables.get(match[1], match[0]), text)
