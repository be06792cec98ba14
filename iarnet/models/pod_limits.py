"""The settings that a Kubernetes pod cannot honor. Placement and the provider both refuse them."""

import re
from typing import NamedTuple

from iarnet.models.component import Component
from iarnet.models.container import DEFAULT_PIDS_LIMIT, ContainerOptions
from iarnet.models.instance import InstanceSpec
from iarnet.models.workload import is_task_app

POD_CONTAINER_OPTIONS = (
    *("extra_hosts", "dns_search", "dns_options", "init", "tty", "stdin", "stop_grace_period_s", "drain_timeout_s"),
    *("read_only", "tmpfs", "code_volumes", "shm_bytes", "sysctls", "groups", "cap_drop", "runtime", "labels"),
    *("bandwidth_bps", "cpu_limit_millis"),
    "restart",  # Most Compose workers have `on-failure`. One that does exit fails with a hint to make it a job.
)
"""The fields of `ContainerOptions` that a pod can honor."""

TMPFS_SIZE = re.compile(r"size=([0-9]+)([kmg]?)", re.IGNORECASE)
"""The only tmpfs option that an `emptyDir` can change."""

_USER = re.compile(r"(root|[0-9]{1,9})(?::(root|[0-9]{1,9}))?")
_TMPFS_DEFAULTS = ("", "rw", "exec", "mode=1777", "mode=777", "mode=0777")


class PodRefusal(NamedTuple):
    """`request` is a predicate of the component, such as "sets ulimits". `advice` is an imperative in lowercase."""

    request: str
    advice: str

    def describe(self) -> str:
        """Return the text for `PlacementDemand.pod_refusal`."""
        return f"{self.request}, which is not possible on Kubernetes ({self.advice})"


def find_user_refusal(user: str | None) -> PodRefusal | None:
    """Return the refusal of a user that is given by name, which only the image could resolve."""
    if user and not _USER.fullmatch(user):
        return PodRefusal(f"runs as the user {user}", "use a numeric ID such as 1000:1000")
    return None


def find_pod_refusal(workload: Component | InstanceSpec) -> PodRefusal | None:
    """Return the first thing that a component or an instance asks for and a pod cannot honor."""
    options = workload.container
    if isinstance(workload, InstanceSpec) and is_task_app(workload.app):
        # It is only a default: placement keeps a task that sets the limit off clusters.
        options = options.model_copy(update={"pids": DEFAULT_PIDS_LIMIT})
    unsupported = {
        ("needs the repository's files in the writable volume at {}", "mount them read-only"): [
            volume.path for volume in workload.volumes if volume.seed == "file" or (volume.seed and volume.concurrent)
        ],
        ("mounts the host directory {}", "copy it into a named volume"): [
            mount.source for mount in getattr(workload, "host_mounts", ())
        ],
        ("sets the owner of the file {}", "remove its uid and gid"): [
            file.path for file in workload.files if file.uid or file.gid
        ],
    }
    return find_user_refusal(workload.user) or find_option_refusal(options) or _select_refusal(unsupported)


def find_option_refusal(options: ContainerOptions) -> PodRefusal | None:
    """Return the first container option that a pod cannot honor."""
    tmpfs = [each for text in options.tmpfs.values() for each in text.split(",")]
    unsupported = {
        ("sets {}", "remove the setting"): [
            name for name in options.model_dump(exclude_defaults=True) if name not in POD_CONTAINER_OPTIONS
        ],
        ("joins the group {}", "use a numeric ID"): [name for name in options.groups if not name.isdecimal()],
        ("maps {} to the engine's host", "give it an IP address"): [
            host for host, address in options.extra_hosts.items() if address == "host-gateway"
        ],
        ("sets the tmpfs option {}", "remove the option"): [
            each for each in tmpfs if each not in _TMPFS_DEFAULTS and not TMPFS_SIZE.fullmatch(each)
        ],
    }
    return _select_refusal(unsupported)


def _select_refusal(unsupported: dict[tuple[str, str], list[str]]) -> PodRefusal | None:
    for (request, advice), values in unsupported.items():
        if values:
            return PodRefusal(request.format(values[0]), advice)
    return None
