"""The options of `iarnet run` for virtual machines."""

import re
from collections.abc import Sequence
from typing import Annotated

import typer

from iarnet.cli.session import CliSession
from iarnet.cli.task_fields import SpecFields
from iarnet.cli.variables import read_text
from iarnet.errors import InvalidInput
from iarnet.models.quantity import parse_duration

_PUBLISHED_PORT = re.compile(r"(?:(?P<host_ip>[^:]+):(?=.*:))?(?:(?P<host_port>[0-9]{0,5}):)?(?P<port>[0-9]{1,5})")

CloudInitOption = Annotated[
    str | None, typer.Option(metavar="FILE", help="User data for a virtual machine's cloud-init (- for stdin).")
]
PublishOption = Annotated[
    list[str] | None,
    typer.Option(
        "--publish",
        "-p",
        metavar="PORTS",
        help="Publish a virtual machine's TCP port: PORT, HOST_PORT:PORT or IP:HOST_PORT:PORT. Repeatable.",
    ),
]
BootTimeoutOption = Annotated[
    str | None,
    typer.Option(metavar="DURATION", help="Time in which a guest must start cloud-init; 0 for an image without it."),
]


def parse_vm_options(
    session: CliSession, cloud_init: str | None, publish: Sequence[str], boot_timeout: str | None
) -> SpecFields:
    """Convert the options that were given to fields of a task. Raises `InvalidInput`."""
    options: SpecFields = {}
    if cloud_init is not None:
        options["cloud_init"] = read_text(session, cloud_init)
    if boot_timeout is not None:
        try:
            options["boot_timeout_s"] = parse_duration(boot_timeout)
        except ValueError as error:
            raise InvalidInput(
                f"The boot timeout {error}.", where="--boot-timeout", hint="For example: 2m."
            ) from None
    return {"vm": options or None, "ports": [parse_published_port(text) for text in publish] or None}


def parse_published_port(text: str) -> SpecFields:
    """Convert `[[IP:]HOST_PORT:]PORT` to the fields of a `ForwardedPort`. Raises `InvalidInput`."""
    if not (match := _PUBLISHED_PORT.fullmatch(text)):
        hint = "Use 80, 8080:80, 127.0.0.1:8080:80 or 127.0.0.1::80."
        raise InvalidInput(f"Invalid port `{text}`.", where="--publish", hint=hint)
    return {key: value if key == "host_ip" else int(value) for key, value in match.groupdict().items() if value}
