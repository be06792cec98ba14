"""The check that each new instance's image can reach its provider, and the builds that this takes."""

import asyncio
from collections import defaultdict
from collections.abc import Mapping, Sequence

from iarnet.errors import IarnetError
from iarnet.models.instance import InstanceSpec
from iarnet.models.plan import Operation
from iarnet.models.provider import ProviderInfo, ProviderState
from iarnet.providers.base import BuildEngines, Providers
from iarnet.providers.capabilities import get_registry_images


async def plan_builds(
    operations: Sequence[Operation],
    providers: Providers,
    states: Mapping[str, ProviderState],
    engines: BuildEngines | None,
) -> tuple[Operation, ...]:
    """Give each build the architectures of its providers, and omit it if their registries already have the image.

    Raises:
        PrerequisiteMissing: An image needs a registry or a builder, and there is none.
        IarnetError: A cluster cannot get an image; see `RegistryImages`.
    """
    built = {op.build.image for op in operations if op.build}
    uses = {(op.provider_id, op.spec.image): op.spec for op in operations if op.kind == "deploy" and op.spec}
    answers = await asyncio.gather(
        *(
            _needs_build(spec, states[id].info, providers, engines, is_built=image in built)
            for (id, image), spec in uses.items()
        )
    )
    architectures: dict[str, set[str]] = defaultdict(set)
    for ((id, image), spec), needs_build in zip(uses.items(), answers, strict=True):
        if needs_build:
            architectures[image].add(states[id].info.architecture)
            if engines:
                await engines.require_builder(spec.component, states[id].info.architecture)
    omitted = {op.id for op in operations if op.build and op.build.image not in architectures}

    def update(op: Operation) -> Operation:
        build = op.build and op.build.model_copy(
            update={"architectures": tuple(sorted(architectures[op.build.image]))}
        )
        return op.model_copy(update={"build": build, "after": tuple(id for id in op.after if id not in omitted)})

    return tuple(update(op) if op.build or omitted else op for op in operations if op.id not in omitted)


async def _needs_build(
    spec: InstanceSpec, info: ProviderInfo, providers: Providers, engines: BuildEngines | None, *, is_built: bool
) -> bool:
    # Looking up a peer's provider would connect to it.
    images = None if info.node_id else get_registry_images(providers.get(info.id))
    if images is None:
        return is_built
    try:
        if is_built:
            return not await images.is_image_pushed(spec.image)
        await images.check_image(
            spec.app, spec.image, engines.for_architecture(info.architecture) if engines else None
        )
    except IarnetError as error:
        error.component = error.component or spec.component
        raise
    return False
