"""The NoCloud seed through which cloud-init configures a guest and runs its command.

The user data is a MIME archive, so the user's own part reaches cloud-init unchanged. See
https://docs.cloud-init.io/en/latest/reference/datasources/nocloud.html.
"""

import io
import json
import shlex
from collections.abc import Mapping, Sequence
from email.mime.multipart import MIMEMultipart
from email.mime.text import MIMEText
from importlib.resources import files

MAC_ADDRESS = "52:54:00:12:34:56"
GUEST_ADDRESS = "10.0.2.15"
# The defaults of QEMU's user-mode network.
_GATEWAY, _NAME_SERVER = "10.0.2.2", "10.0.2.3"
# cloud-init runs scripts in the order of their names, and writes the user's `runcmd` to the same directory.
_COMMAND_SCRIPT = "zz-iarnet-command"


def build_user_data(cloud_init: str, command: Sequence[str], env: Mapping[str, str]) -> str:
    """Return user data that reports the boot, applies `cloud_init`, and then runs the command, if there is one."""
    parts = [("iarnet-boot", "cloud-boothook", _build_script(["report_status", "booted"]))]
    if cloud_init:
        parts.append(("part-user", "x-shellscript" if cloud_init.startswith("#!") else "cloud-config", cloud_init))
    if command:
        # `setsid` keeps the command's signals to its group from the script that reports its exit code.
        assignments = [f"{name}={value}" for name, value in {"HOME": "/root", **env}.items()]
        call = ["run_command", "env", *assignments, "setsid", *command]
        parts.append((_COMMAND_SCRIPT, "x-shellscript", _build_script(call)))
    archive = MIMEMultipart()
    for name, subtype, text in parts:
        part = MIMEText(text, subtype, "utf-8")
        part.add_header("Content-Disposition", "attachment", filename=name)
        archive.attach(part)
    return archive.as_string()


def build_seed_image(instance_id: str, hostname: str, user_data: str, *, has_name_server: bool) -> bytes:
    """Return an ISO 9660 image with the label `cidata`. cloud-init runs scripts once for each `instance_id`."""
    from pycdlib.pycdlib import PyCdlib

    # A restricted network offers no router by DHCP, without which the guest could not answer remote clients.
    subnet: dict[str, object] = {"type": "static", "address": f"{GUEST_ADDRESS}/24", "gateway": _GATEWAY}
    if has_name_server:
        subnet["dns_nameservers"] = [_NAME_SERVER]
    interface = {"type": "physical", "name": "eth0", "mac_address": MAC_ADDRESS, "subnets": [subnet]}
    documents = {
        "meta-data": json.dumps({"instance-id": instance_id, "local-hostname": hostname}),
        "network-config": json.dumps({"version": 1, "config": [interface]}),
        "user-data": user_data,
    }
    iso, image = PyCdlib(), io.BytesIO()
    iso.new(interchange_level=3, joliet=3, rock_ridge="1.09", vol_ident="cidata")
    for name, text in documents.items():
        content, iso_path = text.encode(), f"/{name.replace('-', '_').upper()}.;1"
        iso.add_fp(io.BytesIO(content), len(content), iso_path, rr_name=name, joliet_path=f"/{name}")
    iso.write_fp(image)
    iso.close()
    return image.getvalue()


def _build_script(call: Sequence[str]) -> str:
    """Return the guest's shell functions and one call. cloud-init runs only scripts, so each argument is quoted."""
    return f"{files(__package__).joinpath('guest.sh').read_text()}\n{shlex.join(call)}\n"
