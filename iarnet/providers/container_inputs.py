"""The volume mounts and environment variables that a container gets on every provider. Pure."""

import posixpath
import re
from collections.abc import Iterable, Mapping
from typing import NamedTuple

from iarnet.models.container import is_ipv4_address
from iarnet.models.instance import InstanceSpec
from iarnet.models.volume import build_image_volume_key, build_volume_key


class VolumeMount(NamedTuple):
    """A named volume in a container. `key` is `{component}/{volume}`.

    If only one of its files is mounted, `host_file` is that file's path on the engine's host.
    """

    key: str
    path: str
    read_only: bool = False
    host_file: str = ""


def list_volume_mounts(spec: InstanceSpec, image_paths: Iterable[str]) -> list[VolumeMount]:
    """Return the spec's volumes, and an image volume for each `VOLUME` path of the image that has no mount.

    A mount at a parent directory does not count, because the engine would put an anonymous volume on top of it.
    """
    declared = [VolumeMount(build_volume_key(spec.component, v), v.path, v.read_only) for v in spec.volumes]
    paths = [*(v.path for v in spec.volumes), *(m.path for m in spec.mounts), *spec.container.tmpfs]
    paths += [mount.path for mount in spec.host_mounts]
    mounted = {normalize_path(path) for path in paths}
    image = f"{spec.image}@{spec.image_pin.short}" if spec.image_pin else spec.image
    images = {normalize_path(path): image for path in spec.container.code_volumes}
    owner = spec.image_volumes.owner or spec.component
    inherited = {normalize_path(path): key for path, key in spec.image_volumes.keys.items() if spec.replica == 0}
    inherited = {path: key for path, key in inherited.items() if path not in images}
    return declared + [
        VolumeMount(
            inherited.get(path) or build_image_volume_key(owner, spec.replica, path, images.get(path, "")), path
        )
        for path in sorted({normalize_path(path) for path in image_paths} - mounted)
    ]


def rewrite_fixed_addresses(value: str, hosts: Mapping[str, int], addresses: Mapping[int, str]) -> str:
    """Replace fixed IP addresses of other components in an environment variable's value with gateway addresses.

    `hosts` maps a hostname or IP address to an address index, and `addresses` maps that index to the gateway's
    address.
    """
    for host in filter(is_ipv4_address, hosts):
        value = re.sub(rf"(?<![0-9.]){re.escape(host)}(?![0-9]|\.[0-9])", addresses[hosts[host]], value)
    return value


def normalize_path(path: str) -> str:
    """Return a path in a container as an absolute path without redundant parts."""
    return posixpath.normpath(f"/{path.lstrip('/')}")
