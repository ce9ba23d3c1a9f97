"""Certificates as an operator makes them with the openssl program."""

import dataclasses
import pathlib
import subprocess

from harness.client import grpc

_CONFIG = """
[req]
distinguished_name = name
[name]
[ca]
default_ca = own
[own]
database = {dir}/index.txt
default_md = sha256
default_crl_days = 2
"""


@dataclasses.dataclass
class Certificate:
    """A certificate's file and that of its key."""
    cert: pathlib.Path
    key: pathlib.Path
    serial: int


class Authority:
    """A CA with its files in `directory`."""

    def __init__(self, directory, name="test CA"):
        self.dir = pathlib.Path(directory)
        self.dir.mkdir(parents=True, exist_ok=True)
        self._config = self.dir / "openssl.cnf"
        self._config.write_text(_CONFIG.format(dir=self.dir))
        self.cert = self.dir / "ca.crt"
        self._key = self.dir / "ca.key"
        self._revoked = []
        self._serial = 0
        self._request(self.cert, self._key, name, 3650, "basicConstraints=critical,CA:true",
                      "keyUsage=critical,keyCertSign,cRLSign")

    def _openssl(self, *args):
        done = subprocess.run(["openssl", *map(str, args)], capture_output=True, text=True,
                              check=False)
        assert done.returncode == 0, f"openssl {args}: {done.stderr}"

    def _request(self, cert, key, name, days, *extensions, more=()):
        added = [word for extension in extensions for word in ("-addext", extension)]
        self._openssl("req", "-x509", "-config", self._config, "-newkey", "ec", "-pkeyopt",
                      "ec_paramgen_curve:prime256v1", "-nodes", "-keyout", key, "-out", cert,
                      "-subj", f"/CN={name}", "-days", days, *added, *more)

    def issue(self, file_name, common_name=None, names="IP:127.0.0.1,DNS:localhost", days=2):
        """Makes FILE_NAME.crt and .key for these names (as openssl writes them), or for none."""
        self._serial += 1
        made = Certificate(self.dir / f"{file_name}.crt", self.dir / f"{file_name}.key",
                           self._serial)
        self._request(made.cert, made.key, common_name or file_name, days,
                      "basicConstraints=CA:false", *([f"subjectAltName={names}"] if names else []),
                      "extendedKeyUsage=serverAuth,clientAuth",
                      more=("-CA", self.cert, "-CAkey", self._key, "-set_serial", self._serial))
        return made

    def credentials(self, certificate=None):
        """What a gRPC client needs to trust this CA, and to show its own certificate."""
        return grpc.ssl_channel_credentials(
            self.cert.read_bytes(), certificate and certificate.key.read_bytes(),
            certificate and certificate.cert.read_bytes())

    def revoke(self, *certificates):
        """Adds them to the revocation list, and returns its path."""
        self._revoked += certificates
        (self.dir / "index.txt").write_text("".join(
            f"R\t491231235959Z\t200101000000Z\t{c.serial:02X}\tunknown\t/CN=revoked\n"
            for c in self._revoked))
        path = self.dir / "revoked.crl"
        new = self.dir / "revoked.new"
        self._openssl("ca", "-gencrl", "-config", self._config, "-keyfile", self._key, "-cert",
                      self.cert, "-out", new)
        new.replace(path)
        return path
