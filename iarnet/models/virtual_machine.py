"""Options of a task that runs in a virtual machine."""

from typing import Annotated

from pydantic import AfterValidator, Field, StringConstraints

from iarnet.models.base import STRICT_NUMBER, Value
from iarnet.models.listen_address import HostIp

MAX_USER_DATA_CHARS = 256 * 1024

_Port = Annotated[int, Field(ge=1, le=65535), STRICT_NUMBER]


def _validate_user_data(text: str) -> str:
    if text and not text.startswith(("#cloud-config\n", "#cloud-config\r\n", "#!")):
        raise ValueError("must begin with the line `#cloud-config`, or be a script that begins with `#!`")
    return text


def _require_ipv4(address: str | None) -> str | None:
    if address and ":" in address:
        raise ValueError("must be an IPv4 address")
    return address


class VmOptions(Value):
    """How a guest is configured and started.

    Attributes:
        cloud_init: User data for cloud-init, either a `#cloud-config` document or a script. It is stored with the
            task in plain text, and applied before the task's command runs.
        boot_timeout_s: The time within which cloud-init must start in the guest. Zero means no limit, which a guest
            without cloud-init needs, and null selects `tasks.vm.boot_timeout`.
    """

    cloud_init: Annotated[
        str,
        StringConstraints(pattern=r"^[^\x00]*$", max_length=MAX_USER_DATA_CHARS),
        AfterValidator(_validate_user_data),
    ] = ""
    boot_timeout_s: Annotated[float, Field(ge=0, le=86400), STRICT_NUMBER] | None = None


class ForwardedPort(Value):
    """A TCP port of a guest that is published on the host.

    Without `host_port`, a free one is allocated. `host_ip` limits it to one IPv4 address of the host.
    """

    port: _Port
    host_port: _Port | None = None
    host_ip: Annotated[HostIp, AfterValidator(_require_ipv4)] = None
