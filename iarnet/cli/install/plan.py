"""Planning of an installation from the facts that `server.sh` reports."""

import base64
import socket
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from iarnet.cli.install.package import NodePackage, parse_version
from iarnet.config.locations import CONFIG_FILE_NAME
from iarnet.config.sections import is_loopback
from iarnet.config.settings import (
    Settings,
    derive_node_name,
    get_config_value,
    load_settings,
    parse_config_file,
    parse_config_flags,
)
from iarnet.config.sources import ConfigLayer, ConfigOrigin, ConfigValue, mask_secrets, nest_config_layer
from iarnet.errors import Conflict, InvalidConfig, PortTaken, PrerequisiteMissing

# Older releases lack Python 3.11 and Git 2.37.
_OLDEST_SYSTEMS = {"debian": 12, "ubuntu": 24}
_RELEASES = "/opt/iarnet/releases"


@dataclass(frozen=True)
class InstallPlan:
    """The node's `settings`, the `files` to send, and descriptions of the `steps` by their names in `server.sh`."""

    settings: Settings
    files: dict[str, bytes]
    steps: dict[str, str]


def plan_installation(
    facts: Mapping[str, str], package: NodePackage, *, host: str, options: Mapping[str, str]
) -> InstallPlan:
    """Plan the installation on `host`. `options` override the keys of the server's configuration file.

    Raises:
        PrerequisiteMissing: The system is not supported.
        Conflict: IARNet was installed in another way, or a port is in use.
        InvalidConfig: The configuration would be invalid.
    """
    _require_supported(facts, host)
    existing = parse_config_file(Path(facts["data"], CONFIG_FILE_NAME), decode_output(facts, "config"))
    layer = _merge_configuration(facts, existing, host=host, options=options)
    settings = load_settings(layer, {}, {}).settings
    _require_reachable(settings, layer)
    _require_free_ports(settings, {int(port, 16) for port in facts["ports"].split()}, host)
    files, steps = {"release": package.release.encode()}, {}
    if facts["packages"]:
        steps["packages"] = f"Install with apt: {facts['packages']}"
    if not (installed := find_release(facts)):
        files |= package.files
        steps["release"] = f"Install IARNet {package.version} and its Python dependencies, from {package.path}"
    elif parse_version(installed) > parse_version(package.version):
        steps["kept"] = f"Keep IARNet {installed}, which is newer than {package.path}"
    elif installed != package.release:
        steps["kept"] = f"Keep IARNet {installed}. `iarnet node upgrade` installs {package.release}"
    if changed := [key for key in layer if key not in existing or existing[key].value != layer[key].value]:
        files[CONFIG_FILE_NAME] = yaml.safe_dump(nest_config_layer(layer)).encode()
        values = ", ".join(f"{key}={mask_secrets(get_config_value(settings, key))}" for key in changed)
        steps["configuration"] = f"Set in {facts['data']}/{CONFIG_FILE_NAME}: {values}"
    if "gateway.acme.agree" in changed and settings.gateway.acme.agree:
        steps["terms"] = f"Accept the terms of the certificate authority at {settings.gateway.acme.directory}"
    if settings.default_domains and settings.default_domains.certificate == "internal":
        files["internal-ca"] = b""
    verb = "Restart" if facts["program"] else "Start"
    steps["service"] = f"{verb} the service iarnet@iarnet, as the user iarnet in the group docker"
    steps["check"] = f"Check the node, and sign in at {settings.get_public_url(settings.api_address.port)}"
    return InstallPlan(settings, files, steps)


def find_release(reports: Mapping[str, str]) -> str:
    """Return the name of the release that a server runs, or "" if `iarnet node install` has set up none."""
    program = reports["program"]
    return program.split("/")[-3] if program.startswith(f"{_RELEASES}/") else ""


def decode_output(reports: Mapping[str, str], name: str) -> str:
    """Return the output of a program that `server.sh` has reported, or ""."""
    return base64.b64decode(reports.get(name, "")).decode(errors="replace")


def _require_supported(facts: Mapping[str, str], host: str) -> None:
    system, _, version = facts["system"].partition(" ")
    oldest, major = _OLDEST_SYSTEMS.get(system), version.partition(".")[0]
    # Debian's testing and unstable have no version.
    is_known = oldest is not None and (not major.isdecimal() or int(major) >= oldest)
    if not (is_known and facts["systemd"] and facts["machine"] in ("x86_64", "aarch64")):
        init = "" if facts["systemd"] else " without systemd"
        raise PrerequisiteMissing(
            f"{facts['system']} on {facts['machine']}{init} is not supported.",
            where=host,
            hint="Use Debian 12, Ubuntu 24.04 or later, with systemd, on x86-64 or arm64. For other systems, see "
            "docs/how-to/install.md.",
        )
    if facts["snap"]:
        hint = (
            "Replace it with Docker's or the system's package. Removing the snap deletes its containers and volumes."
        )
        raise PrerequisiteMissing("Docker is installed as a snap, which is not supported.", where=host, hint=hint)
    if facts["program"] and not find_release(facts):
        hint = "Keep using it with `iarnet login`, or stop it and remove /usr/local/bin/iarnet."
        raise Conflict(f"IARNet is already installed as {facts['program']}.", where=host, hint=hint)


def _merge_configuration(
    facts: Mapping[str, str], existing: ConfigLayer, *, host: str, options: Mapping[str, str]
) -> ConfigLayer:
    given = dict(existing)
    for key, entry in parse_config_flags(options).items():
        given[key] = ConfigValue(
            entry.value, ConfigOrigin("flag", "--domain" if key == "base_domain" else f"-o {key}")
        )
    defaults: dict[str, Any] = {"public_host": host, "tls.enabled": True}
    if "agent.node_name" not in given:
        defaults["node_name"] = derive_node_name(facts["hostname"])
    # Behind a cloud's NAT, the address that the node would detect works only within that cloud.
    public_host = str(given["public_host"].value) if "public_host" in given else host
    with suppress(OSError, UnicodeError):
        address = socket.gethostbyname(public_host)
        if not existing and address != facts["address"] and not is_loopback(address):
            defaults["network.advertise_addr"] = address
    # Optional key: `options` has only the settings that the user passed.
    if domain := options.get("base_domain"):
        gateway = load_settings(given, {}, {"base_domain": ""}).settings.gateway
        defaults |= {} if gateway.is_internal_name(domain.lower().removesuffix(".")) else {"gateway.acme.agree": True}
    return parse_config_flags(defaults) | given


def _require_reachable(settings: Settings, layer: ConfigLayer) -> None:
    if key := next((key for key in ("data_dir", "token_file") if key in layer), None):
        hint = "Remove it. To use another disk, mount that at /var/lib/iarnet."
        raise InvalidConfig(f"An installed node cannot have `{key}`.", where=str(layer[key].origin), hint=hint)
    port = settings.api_address.port
    if not (port and settings.get_public_url(port).startswith("https://")):
        hint = "Keep tls.enabled and public_host, and give listen_addr a fixed port and no loopback address."
        raise InvalidConfig("This client could not reach the node over TLS.", where="--option", hint=hint)


def _require_free_ports(settings: Settings, taken: set[int], host: str) -> None:
    ports = {"listen_addr=:": settings.api_address.port}
    if settings.peer_address:
        ports["peer_listen_addr=:"] = settings.peer_address.port
    if settings.base_domain:
        ports |= {
            "gateway.http_port=": settings.gateway.http_port,
            "gateway.https_port=": settings.gateway.https_port,
        }
    for option, port in ports.items():
        if port in taken:
            hint = f"Stop the program that `sudo ss -ltnp` shows for it, or pass `-o {option}PORT`."
            raise PortTaken(f"Port {port} is in use on the server. Nothing was changed.", where=host, hint=hint)
