"""SSH access to a new machine. The node generates both keys, so it trusts no host key on first use."""

import json
import tempfile
from pathlib import Path
from typing import NamedTuple

from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from iarnet.runtime.ssh_server import SshServer
from iarnet.secrets.base import SecretStore


class MachineKeys(NamedTuple):
    """The private keys of the node as a client, and of the machine as a host, in OpenSSH's format."""

    client: str
    host: str

    def render_user_data(self) -> str:
        """Return the cloud-init configuration that installs the host key, and lets the node log in as root."""
        config = {
            "disable_root": False,
            "ssh_pwauth": False,
            "ssh_authorized_keys": [_derive_public_key(self.client)],
            "ssh_keys": {"ed25519_private": self.host, "ed25519_public": _derive_public_key(self.host)},
        }
        return f"#cloud-config\n{json.dumps(config)}\n"

    def render_known_hosts(self, address: str) -> str:
        """Return the line that pins the host key."""
        return f"{address} {_derive_public_key(self.host)}\n"


async def ensure_keys(secrets: SecretStore, prefix: str) -> MachineKeys:
    """Return the keys that are stored below a name, and generate those that are missing."""
    names = (f"{prefix}/ssh_key", f"{prefix}/host_key")
    for name in names:
        if await secrets.get_version(name) is None:
            key = Ed25519PrivateKey.generate().private_bytes(
                serialization.Encoding.PEM, serialization.PrivateFormat.OpenSSH, serialization.NoEncryption()
            )
            await secrets.put(name, key.decode())
    return MachineKeys(*[await secrets.get(name) for name in names])


def install_engine(address: str, keys: MachineKeys) -> None:
    """Install and start Docker on a machine, unless it has it. Blocks, and raises as `SshServer.run`."""
    with tempfile.TemporaryDirectory(prefix="iarnet-") as directory:
        key, hosts = Path(directory, "key"), Path(directory, "known_hosts")
        key.touch(mode=0o600)
        key.write_text(keys.client)
        hosts.write_text(keys.render_known_hosts(address))
        options = (f"-i{key}", "-oIdentitiesOnly=yes", f"-oUserKnownHostsFile={hosts}", "-oStrictHostKeyChecking=yes")
        SshServer(f"root@{address}", unattended=options).run("engine")


def _derive_public_key(private: str) -> str:
    key = serialization.load_ssh_private_key(private.encode(), None).public_key()
    return key.public_bytes(serialization.Encoding.OpenSSH, serialization.PublicFormat.OpenSSH).decode()
