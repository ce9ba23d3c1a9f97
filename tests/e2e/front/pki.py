"""Certificates with any property, right or wrong, as companies' CAs make them."""

import dataclasses
import datetime
import ipaddress

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, ed25519
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

SERVER, CLIENT = ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH
ANY = x509.ObjectIdentifier("2.5.29.37.0")


@dataclasses.dataclass
class Pair:
    certificate: x509.Certificate
    private_key: object

    @property
    def pem(self):
        return self.certificate.public_bytes(serialization.Encoding.PEM)

    @property
    def key_pem(self):
        return self.private_key.private_bytes(
            serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())


def key_usage(*names):
    every = ("digital_signature", "content_commitment", "key_encipherment", "data_encipherment", "key_agreement",
             "key_cert_sign", "crl_sign", "encipher_only", "decipher_only")
    return x509.KeyUsage(**{name: name in names for name in every})


def make(name, issuer=None, hosts=(), usages=None, days=(-1, 30), key=None, extensions=(), critical=()):
    """Returns a certificate that `issuer` has signed, or a self-signed one. `hosts` are names or addresses."""
    key = key or ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])
    now = datetime.datetime.now(datetime.timezone.utc)
    builder = x509.CertificateBuilder(
        issuer.certificate.subject if issuer else subject, subject, key.public_key(), x509.random_serial_number())
    builder = builder.not_valid_before(now + datetime.timedelta(days[0]))
    builder = builder.not_valid_after(now + datetime.timedelta(days[1]))
    names = [host if isinstance(host, x509.GeneralName)
             else x509.IPAddress(ipaddress.ip_address(host)) if host[0].isdigit() else x509.DNSName(host)
             for host in hosts]
    for extension in (names and x509.SubjectAlternativeName(names), usages and x509.ExtendedKeyUsage(usages),
                      *extensions):
        if extension:
            builder = builder.add_extension(extension, critical=False)
    for extension in critical:
        builder = builder.add_extension(extension, critical=True)
    signer = issuer.private_key if issuer else key
    return Pair(builder.sign(signer, None if isinstance(signer, ed25519.Ed25519PrivateKey) else hashes.SHA256()), key)


def authority(name, issuer=None, path_length=None, critical=(), **more):
    return make(name, issuer, critical=(x509.BasicConstraints(True, path_length), *critical), **more)


def save(directory, name, *chain):
    """Writes NAME.crt and the first certificate's NAME.key, and returns their paths."""
    certificate, key = directory / f"{name}.crt", directory / f"{name}.key"
    certificate.write_bytes(b"".join(pair.pem for pair in chain))
    key.write_bytes(chain[0].key_pem)
    return certificate, key
