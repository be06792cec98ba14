"""The example shop on three nodes: its images and its placement."""

import secrets
import tempfile
from collections.abc import Callable, Mapping
from pathlib import Path

from iarnet.config.settings import load_settings
from iarnet.models.image import BuildRequest
from iarnet.models.source import GitSource
from iarnet.providers.docker_engine.registries import allow_any_pull
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore
from tools.cluster.hosts import ClusterError, run_program
from workers.adapters.analysis import create_analyzer, create_source_store
from workers.adapters.builds import create_builder
from workers.node import utc_now

APP = "shop"
PLACEMENT = (
    "web.placement.provider=local-docker",
    "redis.placement.provider=local-docker",
    "postgres.placement.provider=node2",
    "worker.placement.provider=node3",
    "api.placement.provider=node2,node3",
    "api.placement.spread=true",
    "api.replicas=2",
)
"""Overrides for a deployment from node1. Connections then lead into and out of node3, which is behind NAT."""


async def build_images(
    repository: Path, docker_url: str, environment: Mapping[str, str], report: Callable[[str], None]
) -> list[str]:
    """Build or pull the shop's images on the machine's engine, because the hosts reach no registry.

    A node finds them under the returned names and builds nothing, if it has the `builds` settings of `environment`.
    """
    with tempfile.TemporaryDirectory() as directory:
        flags = {"data_dir": directory, "git.allow_file": True}
        settings = load_settings(None, environment, flags).settings
        no_secrets = EncryptedSecretStore(MemoryCiphertextStore(), secrets.token_bytes(32))
        sources = create_source_store(settings, no_secrets, Path(directory) / "sources")
        builder = create_builder(settings, sources, no_secrets, utc_now, docker_url, check_pull=allow_any_pull)
        git = GitSource(url=repository.as_uri())
        snapshot = await sources.fetch(APP, git, await sources.resolve(git))
        tree = await sources.tree(APP, snapshot.tree)
        analysis = await create_analyzer(settings, sources).analyze(APP, snapshot.tree, "", {})
        images = []
        for component in analysis.components:
            if component.build:
                image = builder.image_name_for(APP, tree, component.build)
                request = BuildRequest(
                    app=APP, component=component.name, tree=snapshot.tree, build=component.build, image=image
                )
                if not (result := await builder.build(request, lambda line: None)).cached:
                    report(f"built   {component.name} ({result.duration_s:.1f} s)")
            else:
                image = component.image or ""
                pull_if_missing(docker_url, image)
            images.append(image)
    return images


def pull_if_missing(docker_url: str, image: str) -> None:
    """Pull an image, unless the engine has it."""
    try:
        run_program("docker", "--host", docker_url, "image", "inspect", image)
    except ClusterError:
        run_program("docker", "--host", docker_url, "pull", image)
