"""Find resources that a change leaked."""

import sqlite3
from typing import Any

from tests.support.node.engine import list_engine_objects
from tests.support.node.harness import NodeProcess


def find_leaks(node: NodeProcess, app: str) -> list[str]:
    """Return the application's engine objects, leases and ports that `iarnet status` does not account for.

    Images are ignored. The network and ports are accounted for while any instance exists.
    """
    shown = node.api("GET", f"/api/v1/apps/{app}")
    components = shown.json().get("components", ()) if shown.is_success else ()
    instances = {i["name"] for c in components for i in c["instances"]}
    objects = [
        name for name in list_engine_objects(node.docker_url, app) if ":" not in name and name not in instances
    ]
    network = f"iarnet-{app}"
    return [
        *(name for name in objects if not (instances and name.partition(".")[0] == network)),
        *(f"lease {name}" for name in read_column(node, "leases", "instance", app) if name not in instances),
        *(f"port {port}" for port in read_column(node, "ports", "port", app) if not instances),
    ]


def read_column(node: NodeProcess, table: str, name: str, app: str) -> list[Any]:
    """Read one column of an application's rows from the store."""
    with sqlite3.connect(f"file:{node.data / 'iarnet.db'}?mode=ro", uri=True) as store:
        return [value for (value,) in store.execute(f"SELECT {name} FROM {table} WHERE app = ?", (app,))]
