"""The checks that each new instance and its image can reach their provider, and the builds that this takes."""

import asyncio
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress

from iarnet.errors import IarnetError, ImageUnavailable, ProviderUnavailable
from iarnet.models.image import is_locally_built
from iarnet.models.instance import Instance, InstanceSpec
from iarnet.models.plan import Operation
from iarnet.models.provider import ProviderInfo, ProviderState
from iarnet.providers.base import AdmissionControl, BuildEngines, ImageAccess, ImageSource, Providers
from iarnet.providers.capabilities import get_registry_images


async def check_image_access(
    operations: Iterable[Operation], existing: Iterable[Instance], access: ImageAccess, project: str
) -> None:
    """Check the prebuilt images of new instances. Raises as `ImageAccess.require_image_access`.

    An image that the application already runs is exempt, so that healing and scaling do not depend on a registry.
    """
    checked = {instance.image for instance in existing}
    for spec in (op.spec for op in operations if op.kind == "deploy" and op.spec):
        # A revision has the name of a built image only if it is the application's own.
        if spec.image not in checked and not is_locally_built(spec.image):
            try:
                await access.require_image_access(spec.image, app=spec.app, project=project)
            except IarnetError as error:
                error.component = error.component or spec.component
                raise
            checked.add(spec.image)


async def check_admission(
    operations: Iterable[Operation],
    providers: Providers,
    states: Mapping[str, ProviderState],
    engines: BuildEngines | None,
) -> None:
    """Check new instances against the rules of their clusters. Raises as `AdmissionControl.check_admission`."""
    specs = {(op.provider_id, op.spec.component): op.spec for op in operations if op.kind == "deploy" and op.spec}
    for (id, _), spec in specs.items():
        info = states[id].info
        # Looking up a peer's provider would connect to it.
        if not info.node_id and isinstance(provider := providers.get(id), AdmissionControl):
            with suppress(ProviderUnavailable):  # the deployment waits for it, and checks again
                await provider.check_admission(spec, engines.for_architecture(info.architecture) if engines else None)


async def plan_builds(
    operations: Sequence[Operation],
    providers: Providers,
    states: Mapping[str, ProviderState],
    engines: BuildEngines | None,
    existing: Iterable[Instance] = (),
) -> tuple[Operation, ...]:
    """Give each build the architectures of its providers, and omit it if their registries already have the image.

    Raises:
        PrerequisiteMissing: An image needs a registry or a builder, and there is none.
        ImageUnavailable: A promoted image no longer exists.
        IarnetError: A cluster cannot get an image; see `RegistryImages`.
    """
    present = {(instance.provider_id, instance.image) for instance in existing}
    built = {op.build.image for op in operations if op.build}
    uses = {(op.provider_id, op.spec.image): op.spec for op in operations if op.kind == "deploy" and op.spec}
    answers = await asyncio.gather(
        *(
            _needs_build(
                spec, states[id].info, providers, engines, is_built=image in built, is_running=(id, image) in present
            )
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
    spec: InstanceSpec,
    info: ProviderInfo,
    providers: Providers,
    engines: BuildEngines | None,
    *,
    is_built: bool,
    is_running: bool,
) -> bool:
    # Looking up a peer's provider would connect to it.
    images = None if info.node_id else get_registry_images(providers.get(info.id))
    if images is None:
        if spec.image_app and engines and not is_running:
            await _require_promoted_image(spec, engines.for_architecture(info.architecture))
        return is_built
    try:
        if is_built:
            return not await images.is_image_pushed(spec.image)
        await images.check_image(
            spec.image_app or spec.app,
            spec.image,
            engines.for_architecture(info.architecture) if engines else None,
            spec.project,
        )
    except IarnetError as error:
        error.component = error.component or spec.component
        raise
    return False


async def _require_promoted_image(spec: InstanceSpec, source: ImageSource) -> None:
    """Refuse a missing image. It is never built again, and the provider would look for its name on Docker Hub."""
    if not await source.has_image(spec.image):
        raise ImageUnavailable(
            f"Image {spec.image}, which was promoted from {spec.image_app}, is on no build engine for this provider.",
            where=spec.image,
            component=spec.component,
            hint=f"Promote a newer revision, or build separate images with `iarnet deploy {spec.app}`.",
        )
