"""Configuration and secret files that are copied into a container before it starts."""

import io
import posixpath
import tarfile

from iarnet.errors import ProviderRefused
from iarnet.models.component import EnvVar
from iarnet.models.container import ContainerFile
from iarnet.models.instance import InstanceSpec
from iarnet.providers.base import SecretReader
from iarnet.providers.docker.container_spec import directories_needing_volumes
from iarnet.providers.docker_engine.client import DockerEngineClient
from iarnet.secrets.base import resolve_secret_references


class ContainerFileCopier:
    """Copies files into a container, keeping their content out of images and container configuration."""

    def __init__(self, engine: DockerEngineClient, secrets: SecretReader) -> None:
        self._engine = engine
        self._secrets = secrets

    async def copy_into(self, id: str, spec: InstanceSpec) -> None:
        """Copy the spec's files into the container. Idempotent.

        Raises:
            NotFound: A referenced secret doesn't exist.
            ProviderRefused: A file is in the root directory of a read-only file system.
        """
        volume_backed = directories_needing_volumes(spec)
        by_destination: dict[str, list[tuple[ContainerFile, bytes]]] = {}
        for file in spec.files:
            directory = posixpath.dirname(file.path)
            if spec.container.read_only and directory not in volume_backed:
                raise ProviderRefused(
                    f"{file.path} can't be created in the root directory of a read-only file system.",
                    where=spec.name,
                    component=spec.component,
                    hint="Move the file to a subdirectory.",
                )
            by_destination.setdefault(directory if directory in volume_backed else "/", []).append(
                (file, await self._content(spec.app, file))
            )
        for destination, files in by_destination.items():
            archive = _create_archive(destination, files)
            await self._engine.call(lambda c, path=destination, data=archive: c.put_archive(id, path, data))  # type: ignore[misc]

    async def _content(self, app: str, file: ContainerFile) -> bytes:
        variable = EnvVar(name="FILE", value=file.value, secret=file.secret)
        content = await self._secrets.resolve(variable) or ""
        return (await resolve_secret_references(self._secrets.get, app, content)).encode()


def _create_archive(destination: str, files: list[tuple[ContainerFile, bytes]]) -> bytes:
    """Return a tar archive of the files, relative to `destination`. The engine creates missing directories."""
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w") as archive:
        for file, content in files:
            entry = tarfile.TarInfo(posixpath.relpath(file.path, destination))
            entry.size, entry.mode, entry.uid, entry.gid = len(content), file.mode, file.uid, file.gid
            archive.addfile(entry, io.BytesIO(content))
    return stream.getvalue()
