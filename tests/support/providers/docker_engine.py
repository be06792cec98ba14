"""The Docker engine that the tests use, and cleanup of what they leave on it.

Tests share the engine, and their applications may have the same name. The names of a node's containers, networks and
volumes include its owner, and `ScopedClient` does not list those of other tests.
"""

import fcntl
import os
import re
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from functools import cache
from pathlib import Path
from typing import Any

import docker
import docker.errors

from iarnet.providers.docker.borrowed_images import name_borrower_repository
from iarnet.providers.docker.container_spec import OWNER_LABEL
from tests.conftest import skip_missing
from tests.support.tiers import require

IMAGE = "busybox:stable"
# More concurrent removals make the engine slower.
_CONCURRENCY = 4
# A node appends a random suffix to its owner name, and another one for each borrower.
_OWNERS = re.compile(r"\b(t(?:est-)?[0-9a-f]{8})(?:-[0-9a-f]{6})?(?:\.[0-9a-f]{16})?$")
_LOCKS = Path(tempfile.gettempdir()) / f"iarnet-tests-{os.getuid()}"
# The owners for which this process has an open `sweeping_client`.
_current_owners: list[str] = []


class ScopedClient(docker.APIClient):
    """An SDK client whose lists leave out the containers, networks and volumes of other tests."""

    def containers(self, *args: Any, **options: Any) -> list[dict[str, Any]]:
        return _drop_foreign(super().containers(*args, **options))

    def networks(self, *args: Any, **options: Any) -> list[dict[str, Any]]:
        return _drop_foreign(super().networks(*args, **options))

    def volumes(self, *args: Any, **options: Any) -> dict[str, Any]:
        response = super().volumes(*args, **options)
        return response | {"Volumes": _drop_foreign(response["Volumes"] or [])}


def belongs_to_other_test(resource: dict[str, Any], label: str = OWNER_LABEL) -> bool:
    """Return whether a label of a listed resource names an owner that another test has registered.

    `sweeping_client` registers owners. The resources of an unknown owner stay visible, so that no leak is hidden.
    """
    labels = resource.get("Labels") or {}
    match = _OWNERS.search(labels.get(label, ""))
    if not match:
        return False
    owner = match[1]
    return owner not in _current_owners and (_LOCKS / owner).exists()


def _drop_foreign(resources: list[dict[str, Any]]) -> list[dict[str, Any]]:
    return [each for each in resources if not belongs_to_other_test(each)]


def engine_url() -> str:
    """Return the engine's URL, after removing the leftovers of killed runs, whose names could conflict.

    Skips if no engine responds or the base image is missing; in CI that is a failure.
    """
    require("docker")
    return _connect()


@cache
def _connect() -> str:
    url = os.environ.get("DOCKER_HOST") or "unix:///var/run/docker.sock"
    try:
        client: Any = docker.APIClient(base_url=url, version="auto")
        client.inspect_image(IMAGE)

    except docker.errors.DockerException as e:
        skip_missing(f"a Docker engine with {IMAGE} at {url} ({e}; set DOCKER_HOST)")
    with closing(client):
        _sweep_killed_runs(client)
    return url


@contextmanager
def sweeping_client(url: str, owner: str) -> Iterator[docker.APIClient]:
    """Yield a `ScopedClient`, register the owner as this test's, and remove all of its resources on exit."""
    with _file_lock(owner, fcntl.LOCK_SH), closing(ScopedClient(base_url=url, version="auto")) as client:
        _current_owners.append(owner)
        try:
            yield client
        finally:
            try:
                sweep(client, owner)
            finally:
                _current_owners.remove(owner)


@contextmanager
def exclusive_app_name(app: str) -> Iterator[str]:
    """Lock the name of an application that builds images, so that every run can use it and reuse the build cache.

    Image names have no owner, and deleting an application removes all unused images with its name.
    """
    with _file_lock(app, fcntl.LOCK_EX):
        yield app


def _sweep_killed_runs(client: docker.APIClient) -> None:
    with _file_lock("sweep", fcntl.LOCK_EX):
        resources: list[dict[str, Any]] = [
            *client.containers(all=True, filters={"label": OWNER_LABEL}),
            *client.networks(filters={"label": OWNER_LABEL}),
            *(client.volumes(filters={"label": OWNER_LABEL})["Volumes"] or ()),
        ]
        tags = [tag for image in client.images(name="iarnet/*") for tag in image["RepoTags"] or ()]
        names = [each["Labels"][OWNER_LABEL] for each in resources] + [tag.partition(":")[0] for tag in tags]
        for owner in {match[1] for name in names if (match := _OWNERS.search(name))}:
            try:
                with _file_lock(owner, fcntl.LOCK_EX | fcntl.LOCK_NB):
                    sweep(client, owner, evict=True)
                    for tag in tags:
                        if f"-{owner}" in tag:  # only the tag: another test may be building on the image
                            client.remove_image(tag, force=True)
            except BlockingIOError:
                continue  # the owner's test is still running


def exec_output(client: docker.APIClient, container: str, *command: str) -> str:
    """Run a command in a container and return its output.

    The engine may lose the output of a command that exits immediately (docker/docker-py#2042), so empty output is
    retried.
    """
    for _ in range(3):
        output: bytes = client.exec_start(client.exec_create(container, list(command))["Id"])
        if output:
            return output.decode()
    return ""


def prune_networks(client: docker.APIClient, app: str) -> None:
    """Prune an application's unused networks, retrying while another prune (`iarnet doctor`) is running."""
    app_label = f"iarnet.app={app}"
    networks = _drop_foreign(client.networks(filters={"label": app_label}))
    [owner] = {each["Labels"][OWNER_LABEL] for each in networks}
    for _ in range(100):
        try:
            client.prune_networks({"label": [app_label, f"{OWNER_LABEL}={owner}"]})  # type: ignore[no-untyped-call]
            return
        except docker.errors.APIError as error:
            if error.status_code != 409:
                raise
        time.sleep(0.1)
    raise AssertionError("another prune was still running after 10 s")


@contextmanager
def _file_lock(name: str, operation: int) -> Iterator[None]:
    """Hold a file lock, which the kernel releases even if this process is killed."""
    _LOCKS.mkdir(exist_ok=True)
    with (_LOCKS / name).open("w") as file:
        fcntl.flock(file, operation)
        yield


def sweep(client: docker.APIClient, owner: str, *, evict: bool = False) -> None:
    """Remove the containers, networks and volumes of an owner, or of a node with this name.

    With `evict`, also remove unlabeled containers that use them. Ownership tests create such containers, and a killed
    run leaves them behind. Without it they cause an error, because the test should have removed them.
    """

    def mine(resources: list[dict[str, Any]] | None) -> list[dict[str, Any]]:
        return [each for each in resources or () if each["Labels"][OWNER_LABEL].startswith(owner)]

    filters = {"label": OWNER_LABEL}
    containers = [each["Id"] for each in mine(client.containers(all=True, filters=filters))]
    networks = [each["Id"] for each in mine(client.networks(filters=filters))]
    volumes = [each["Name"] for each in mine(client.volumes(filters=filters)["Volumes"])]
    if evict:
        containers += _unlabeled_users(client, "network", networks) | _unlabeled_users(client, "volume", volumes)
    with ThreadPoolExecutor(_CONCURRENCY) as pool:
        list(pool.map(lambda id: client.remove_container(id, force=True, v=True), containers))
        list(pool.map(lambda id: _remove_network(client, id), networks))
    for volume in volumes:
        client.remove_volume(volume)


def _unlabeled_users(client: docker.APIClient, kind: str, ids: list[str]) -> set[str]:
    """Return the IDs of the containers without an owner label that use one of these networks or volumes."""
    users = (user for id in ids for user in client.containers(all=True, filters={kind: id}))
    return {user["Id"] for user in users if OWNER_LABEL not in user["Labels"]}


def _remove_network(client: docker.APIClient, id: str) -> None:
    try:
        client.remove_network(id)
    except docker.errors.APIError:
        # Engine 20.10 sometimes counts endpoints that no longer exist. Real ones are a bug in the test.
        if client.inspect_network(id)["Containers"]:
            raise


def remove_borrowed_images(client: docker.APIClient, owner: str) -> None:
    """Remove the tags of the borrower with this owner label."""
    repository = name_borrower_repository(owner)
    for image in client.images(repository):
        for tag in image["RepoTags"]:
            if tag.startswith(repository):
                client.remove_image(tag, force=True)
