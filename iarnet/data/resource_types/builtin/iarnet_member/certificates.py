"""Certificates for PostgreSQL and etcd, which are created at each start."""

import shutil
import subprocess

from .settings import RUNTIME_DIRECTORY, MemberError, Settings

TLS_DIRECTORY = RUNTIME_DIRECTORY / "tls"

# The PKCS #8 structure that precedes the 32 bytes of an Ed25519 key (RFC 8410, section 7).
_ED25519_PREFIX = "302e020100300506032b657004220420"
_NEW_KEY = ("-nodes", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256")
_CONFIGURATION = """
[ca]
default_ca = authority
[authority]
database = index
new_certs_dir = .
rand_serial = yes
default_md = default
policy = policy
copy_extensions = copy
# Valid on members whose clocks differ.
default_startdate = 20000101000000Z
default_enddate = 99991231235959Z
[policy]
commonName = supplied
"""


def create_certificates(settings: Settings) -> None:
    """Write `postgres.*`, `etcd.*` and `authority.crt` to `TLS_DIRECTORY`.

    Whoever reaches etcd's peer port controls the cluster, so members authenticate each other. Each derives the same
    authority from the cluster password, and so they exchange no keys.
    """
    shutil.rmtree(TLS_DIRECTORY, ignore_errors=True)
    TLS_DIRECTORY.mkdir(mode=0o700)
    server = ("-subj", "/CN=postgres", "-keyout", "postgres.key", "-out", "postgres.crt")
    _run_openssl("req", "-x509", *_NEW_KEY, "-days", "3650", *server)
    (TLS_DIRECTORY / "openssl.conf").write_text(_CONFIGURATION)
    (TLS_DIRECTORY / "index").touch()
    (TLS_DIRECTORY / "authority.der").write_bytes(bytes.fromhex(_ED25519_PREFIX + settings.derive_secret("etcd")))
    _run_openssl("pkey", "-inform", "DER", "-in", "authority.der", "-out", "authority.key")
    sign = ("ca", "-batch", "-notext", "-config", "openssl.conf", "-keyfile", "authority.key", "-in", "request")
    authority = ("-subj", "/CN=authority", "-addext", "basicConstraints=critical,CA:TRUE")
    _run_openssl("req", "-new", "-key", "authority.key", *authority, "-out", "request")
    _run_openssl(*sign, "-selfsign", "-out", "authority.crt")
    member = ("-subj", f"/CN={settings.name}", "-addext", f"subjectAltName=DNS:{settings.name}")
    _run_openssl("req", "-new", *_NEW_KEY, "-keyout", "etcd.key", *member, "-out", "request")
    _run_openssl(*sign, "-cert", "authority.crt", "-out", "etcd.crt")


def _run_openssl(*arguments: str) -> None:
    argv = ["openssl", *arguments]
    done = subprocess.run(argv, cwd=TLS_DIRECTORY, capture_output=True, text=True, timeout=120, check=False)
    if done.returncode:
        raise MemberError(f"Cannot create a certificate: {' '.join(done.stderr.split())}")
