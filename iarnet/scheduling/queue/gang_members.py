"""The host names, addresses and environment variables with which the members of a gang find each other."""

from ipaddress import IPv4Address

from iarnet.models.devices import WHOLE_DEVICE_MILLIS
from iarnet.models.gang import OVERLAY_INTERFACE, GangNetwork
from iarnet.models.hashing import compute_hash
from iarnet.models.task import Task

_MASTER_PORT = "29500"


def build_gang_network(task: Task) -> GangNetwork | None:
    """Return the network of a task's last attempt, or None unless it is a container in a gang."""
    if not (task.gang and task.spec.type == "container"):
        return None
    attempt = task.attempts[-1]
    return GangNetwork(
        # With the attempt's number, so that no name leads to a container of an earlier attempt.
        hosts=tuple(f"task-{id}-{attempt.number}" for id in task.gang),
        rank=task.index,
        endpoints=tuple(map(IPv4Address, attempt.gang_addresses)),
        key=compute_hash(task.gang[0], attempt.assigned_at.isoformat()),
    )


def build_gang_variables(task: Task, network: GangNetwork | None) -> dict[str, str]:
    """Return the environment variables of a member. The task's own take precedence.

    PyTorch's `env://` reads `MASTER_ADDR`, `MASTER_PORT`, `RANK` and `WORLD_SIZE`, and `torchrun` takes the default
    of each option from `PET_{OPTION}`. See https://docs.pytorch.org/docs/stable/distributed.html.
    """
    if not task.gang:
        return {}
    rank, size = str(task.index), str(len(task.gang))
    variables = {
        "IARNET_GANG_RANK": rank,
        "IARNET_GANG_SIZE": size,
        "IARNET_GANG_PROVIDERS": ",".join(task.attempts[-1].gang_providers),
    }
    if network is None:
        return variables
    defaults = {"MASTER_ADDR": network.hosts[0], "MASTER_PORT": _MASTER_PORT, "NODE_RANK": rank}
    shared = {name: task.spec.env.get(name, value) for name, value in defaults.items()}
    variables |= {"IARNET_GANG_HOSTS": ",".join(network.hosts), "RANK": rank, "WORLD_SIZE": size, "PET_NNODES": size}
    variables |= shared | {f"PET_{name}": value for name, value in shared.items()}
    if gpus := task.spec.resources.gpu_millis // WHOLE_DEVICE_MILLIS:
        variables["PET_NPROC_PER_NODE"] = str(gpus)
    if network.endpoints:
        variables |= dict.fromkeys(
            ("GLOO_SOCKET_IFNAME", "NCCL_SOCKET_IFNAME", "TP_SOCKET_IFNAME"), OVERLAY_INTERFACE
        )
    return variables
