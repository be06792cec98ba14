"""Where a claim's container mounts its home volume. Only the provider knows the image, so it decides. Pure."""

from collections.abc import Iterable, Mapping
from typing import Any

from iarnet.errors import ProviderRefused
from iarnet.models.component import EnvVar
from iarnet.models.instance import InstanceSpec
from iarnet.models.own_volume import FALLBACK_HOME, HOME_VOLUME
from iarnet.models.task_volumes import is_within
from iarnet.providers.container_inputs import normalize_path

_ROOT_USERS = ("", "0", "root")


def has_home_volume(spec: InstanceSpec) -> bool:
    """Return whether a spec has a volume whose path `mount_home` selects."""
    return spec.is_claim and any(volume.name == HOME_VOLUME for volume in spec.volumes)


def read_image_home(config: Mapping[str, Any]) -> str:
    """Return `HOME` from the `Config` of an image, or ""."""
    entries: Iterable[Any] = config.get("Env") or ()
    return next((str(each)[5:] for each in entries if str(each).startswith("HOME=")), "")


def find_home(spec: InstanceSpec, image_home: str, user: str) -> str:
    """Return the `HOME` of the spec or of its image, or that of root. Return "" if only `/etc/passwd` can tell."""
    declared = next((each.value or "" for each in spec.env if each.name == "HOME"), "")
    default = "/root" if user.partition(":")[0] in _ROOT_USERS else ""
    return next(filter(_is_mountable, (declared, image_home, default)), "")


def mount_home(spec: InstanceSpec, home: str) -> InstanceSpec:
    """Return the spec with its home volume and `HOME` at `home`, or at `FALLBACK_HOME` if that is unusable.

    The result has another hash, so it is only for the mounts and the environment.

    Raises:
        ProviderRefused: Another mount is at or above the home directory.
    """
    home = normalize_path(home) if _is_mountable(home) else FALLBACK_HOME
    for path in (*(each.path for each in spec.mounts), *(each.path for each in spec.host_mounts)):
        if is_within(home, path):
            message = f"The mount at {path} collides with the claim's home directory, {home}."
            raise ProviderRefused(message, where="volumes", hint=f"Use another path, such as {home}/data.")
    volumes = tuple(v.model_copy(update={"path": home}) if v.name == HOME_VOLUME else v for v in spec.volumes)
    env = (*(each for each in spec.env if each.name != "HOME"), EnvVar(name="HOME", value=home))
    return spec.model_copy(update={"volumes": volumes, "env": env})


def _is_mountable(home: str) -> bool:
    # System accounts have homes such as /, /bin or /usr/sbin.
    return home.startswith("/") and normalize_path(home) not in ("/", "/bin", "/sbin", "/dev", "/usr/sbin")
