"""The resource of a new model server: its name, its size and its provider."""

import itertools
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import datetime

from iarnet.data.resources.catalog import ResourceCatalog
from iarnet.data.resources.creation import build_resource
from iarnet.errors import AlreadyExists, InvalidInput, NotFound
from iarnet.inference.server_size import select_engines, size_server
from iarnet.models.access import Resource
from iarnet.models.devices import MAX_MODEL_LENGTH
from iarnet.models.managed_resource import ManagedResource, ModelPreparation, ResourcePlacement
from iarnet.models.model_serving import ModelWeights
from iarnet.store.base import Store

_SLUG_CHARS, _DIGEST_CHARS = 24, 8


@dataclass(frozen=True, kw_only=True)
class ServerRequest:
    """A server that a user asks for. `source` names the weights, and `model` is the name that clients request."""

    model: str
    source: str
    weights: ModelWeights
    project: str
    actor: str
    engine: str | None = None
    provider: str | None = None
    settings: Mapping[str, object] = field(default_factory=dict)


async def build_server(
    store: Store, catalog: ResourceCatalog, request: ServerRequest, now: datetime
) -> ManagedResource:
    """Return the resource of a server on a provider that does not serve the model yet. Nothing is stored.

    Its name follows from the weights, so it gets the volume that an earlier server has left on that provider.

    Raises:
        InvalidInput: No engine reads the weights, or a setting is invalid.
        NotFound: The provider does not exist.
        AlreadyExists: Each provider that could be used serves the model.
        InsufficientCapacity: The model fits nowhere.
    """
    if len(request.model) > MAX_MODEL_LENGTH:
        message = f"A model's name has at most {MAX_MODEL_LENGTH} characters."
        raise InvalidInput(message, where="name", hint="Choose one with --name.")
    engines = select_engines(catalog.types, request.weights, request.engine, request.settings)
    states = [state for state in await store.providers.list_states() if state.info.runs_containers]
    if request.provider and not (states := [state for state in states if state.info.id == request.provider]):
        message = f"There is no provider {request.provider!r} that runs containers."
        raise NotFound(message, where="provider", hint="List providers with `iarnet providers ls`.")
    resources = await store.resources.list_resources()
    replicas = [each for each in resources if each.model == request.model]
    taken = {instance.provider_id for each in replicas for instance in await store.instances.list(app=each.name)}
    taken |= {volume.provider_id for each in replicas for volume in await store.volumes.list(each.name)}
    if states and not (states := [state for state in states if state.info.id not in taken]):
        raise AlreadyExists(
            f"{request.model} already has a server on {', '.join(sorted(taken))}.",
            where=request.model,
            hint="For a replica, use another provider. Otherwise pass --name, or first run `iarnet models rm`.",
        )
    used = {each.name for each in resources} | {app.name for app in await store.apps.list()}
    cached, unused = await _find_names(store, request, used)
    size = size_server(engines, request.weights, request.settings, states, cached)
    # A volume holds a server on its provider. Without a constraint, a drain can move both.
    is_constrained = request.provider or (size.provider_id not in cached and (replicas or size.settings["gpus"]))
    resource = build_resource(
        catalog,
        cached.get(size.provider_id, unused),
        size.type,
        size.settings,
        project=request.project,
        actor=request.actor,
        now=now,
        placement=ResourcePlacement(provider=size.provider_id if is_constrained else None),
    )
    preparation = ModelPreparation(total_bytes=request.weights.size_bytes)
    return resource.model_copy(update={"model": request.model, "preparation": preparation})


async def _find_names(store: Store, request: ServerRequest, used: set[str]) -> tuple[dict[str, str], str]:
    """Return the names of deleted servers by the provider of their volume, and a name that has no volume."""
    slug = "-".join(re.findall("[a-z0-9]+", request.source.rpartition("/")[2].lower()))
    slug = (slug if slug[:1].isalpha() else f"model-{slug}")[:_SLUG_CHARS].rstrip("-")
    digest = request.weights.digest[:_DIGEST_CHARS]
    volumes = sorted((v for v in await store.volumes.list() if f"-{digest}" in v.app), key=lambda v: v.epoch)
    cached = {}
    for name, provider_id in {volume.app: volume.provider_id for volume in volumes if volume.app not in used}.items():
        if await store.projects.find_project(Resource(kind="app", name=name)) == request.project:
            cached[provider_id] = name
    names = (f"{slug}-{digest}" + (f"-{number}" if number > 1 else "") for number in itertools.count(1))
    unavailable = used | {volume.app for volume in volumes}
    return cached, next(name for name in names if name not in unavailable)
