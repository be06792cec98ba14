"""Short-lived containers that reach a directory of an engine's host, also for a node that is remote or not root."""

import time
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from secrets import token_hex
from typing import Any

from iarnet.errors import Conflict, IarnetError, ImageUnavailable, NotFound, ProviderError, ProviderUnavailable
from iarnet.providers.docker_engine.client import DockerEngineClient
from iarnet.providers.docker_engine.registries import pull_image

HELPER_LABEL = "iarnet.host-helper"

_SUBSTITUTE_IMAGE = "busybox:stable"
_TIMEOUT_S = 300
_ABANDONED_AFTER_S = 3600


async def find_helper_image(engine: DockerEngineClient, image: str) -> str | None:
    """Return `image` if the engine has it, or else BusyBox if that saves a download, or None."""
    for name in (image, _SUBSTITUTE_IMAGE):
        if await engine.has_image(name):
            return name
    return None


@dataclass(frozen=True)
class HostHelper:
    """Runs commands without a network, with the host's directory `source` mounted at `target`."""

    engine: DockerEngineClient
    image: str
    source: str
    target: str
    is_writable: bool = False

    async def run(self, *argv: str, check: bool = True) -> str:
        """Run a command, and return its standard output.

        Raises:
            ImageUnavailable: The image cannot be pulled.
            ProviderError: The engine refused the container, or with `check`, the command failed.
        """
        engine = self.engine
        async with self.start(*argv) as name:
            status = (await engine.query(lambda c: c.wait(name, timeout=_TIMEOUT_S)))["StatusCode"]
            has_failed = bool(check and status)
            output: str = (await engine.query(lambda c: c.logs(name, stderr=has_failed))).decode(errors="replace")
        if has_failed:
            message, hint = output.strip()[-300:] or f"exit code {status}", "See the log of the Docker engine."
            raise ProviderError(message, where=engine.connection.url, hint=hint)
        return output

    @asynccontextmanager
    async def start(self, *argv: str) -> AsyncIterator[str]:
        """Run a command during the block, and yield its container's name. It must end by itself if the node dies."""
        engine, name = self.engine, f"iarnet-helper.{token_hex(8)}"
        image = await find_helper_image(engine, self.image) or await self._pull_image()
        for each in await engine.query(lambda c: c.containers(all=True, filters={"label": HELPER_LABEL})):
            if each["State"] != "running" and each["Created"] < time.time() - _ABANDONED_AFTER_S:
                await self._remove(each["Id"])
        body = self._build_config(image, argv)
        try:
            await engine.call(lambda c: c.create_container_from_config(body, name))  # type: ignore[no-untyped-call]
            await engine.call(lambda c: c.start(name))
            yield name
        finally:
            with suppress(IarnetError):  # a later call removes it
                await self._remove(name)

    async def _pull_image(self) -> str:
        try:
            await pull_image(self.engine, self.image)
        except ProviderUnavailable:
            raise
        except IarnetError as error:
            message, hint = f"Cannot pull {self.image}: {error.message}", "Load the image into the engine."
            raise ImageUnavailable(message, where=self.engine.connection.url, hint=hint) from error
        return self.image

    async def _remove(self, name: str) -> None:
        with suppress(NotFound, Conflict):
            await self.engine.call(lambda c: c.remove_container(name, v=True, force=True))

    def _build_config(self, image: str, argv: Sequence[str]) -> dict[str, Any]:
        mount = {"Type": "bind", "Source": self.source, "Target": self.target, "ReadOnly": not self.is_writable}
        return {
            "Image": image,
            "Entrypoint": argv,
            "Cmd": [],
            "User": "0",
            "Labels": {HELPER_LABEL: ""},
            "NetworkDisabled": True,
            "HostConfig": {
                "Mounts": [mount],
                "NetworkMode": "none",
                "UsernsMode": "host",
                "CgroupnsMode": "host",
                "CapDrop": ["ALL"],
                "CapAdd": ["DAC_OVERRIDE"],
                "SecurityOpt": ["no-new-privileges", "label=disable"],
                "ReadonlyRootfs": True,
                "LogConfig": {"Type": "json-file"},
            },
        }
