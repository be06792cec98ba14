"""Checks of what an engine cannot do for a node, because of its kind or of a missing image."""

# Untyped data: this module reads responses of the Docker Engine API.

import os
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

import httpx

from iarnet.cli.doctor.result import DoctorCheckResult
from iarnet.config.settings import Settings
from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE

_GATEWAY_FEATURES = "domains, routes, bindings, staged rollouts, most firewall rules and updates without downtime"


def check_engine_kind(version: dict[str, Any], info: dict[str, Any]) -> Iterator[DoctorCheckResult]:
    """Say what is unavailable on Podman, Docker Desktop and rootless Docker."""
    if any("Podman" in each["Name"] for each in version.get("Components") or ()):
        message = "Podman is untested, and has no BuildKit, which builds need"
    elif info.get("OperatingSystem") == "Docker Desktop":
        message = f"Docker Desktop runs no gateway, so these are unavailable: {_GATEWAY_FEATURES}"
    elif _is_rootless(info):
        message = f"rootless Docker runs no gateway, so these are unavailable: {_GATEWAY_FEATURES}"
    else:
        return
    fix = "For all features, use Docker Engine as a system service on Linux."
    yield DoctorCheckResult(name="engine", state="warn", message=message, fix=fix)


def check_helper_images(
    settings: Settings, engine: httpx.Client, info: dict[str, Any]
) -> Iterator[DoctorCheckResult]:
    """Check that the engine has, or can pull, the images that the node itself runs."""
    has_gateway = settings.gateway.enabled and not (
        _is_rootless(info) or info.get("OperatingSystem") == "Docker Desktop"
    )
    # Root changes the routes of its own host directly.
    if has_gateway and (os.geteuid() or not settings.docker.host_network):
        yield _check_image(engine, settings.gateway.image or DEFAULT_BASE_IMAGE, "gateway.image", is_required=True)
    yield _check_image(engine, settings.volumes.helper_image, "volumes.helper_image", is_required=False)


def _check_image(engine: httpx.Client, image: str, key: str, *, is_required: bool) -> DoctorCheckResult:
    name, users = ("network helper", "deployments") if is_required else ("volume helper", "backups and moves")
    for route, state in (("images", "is on the engine"), ("distribution", "can be pulled")):
        with suppress(httpx.TimeoutException):
            if engine.get(f"/{route}/{image}/json").is_success:
                return DoctorCheckResult(name=name, state="ok", message=f"{image} {state}")
    return DoctorCheckResult(
        name=name,
        state="fail" if is_required else "warn",
        message=f"{users} need {image}, which the engine lacks and did not find in its registry",
        fix=f"Run `docker pull {image}` or `docker load`, or set `{key}` to a copy of the image.",
    )


def _is_rootless(info: dict[str, Any]) -> bool:
    return "name=rootless" in (info.get("SecurityOptions") or ())
