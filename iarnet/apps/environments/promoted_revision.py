"""Revisions that run the images of another environment (decision 0208)."""

from collections.abc import Iterator

from iarnet.errors import Conflict
from iarnet.models.app import Promotion, Revision
from iarnet.models.component import BuildSpec, Component
from iarnet.models.plan import WARNING_PREFIX


def promote_images(revision: Revision, source: Revision) -> Revision:
    """Return `revision` with the built images of `source`, which is another application's revision of that commit.

    Raises:
        Conflict: `source` has no image that was built as one of the components needs it.
    """
    components = tuple(_copy_image_version(each, source.get_component(each.name)) for each in revision.components)
    revision = revision.model_copy(update={"components": components})
    for component in revision.components:
        if component.build and (problem := _describe_mismatch(component, component.build, source)):
            raise Conflict(
                f"Revision r{source.number} of {source.app} cannot be promoted to {revision.app}: {problem}.",
                where=component.name,
                component=component.name,
                hint=f"Give both the same build settings and deploy {source.app} again, or build separate images "
                f"with `iarnet deploy {revision.app}`.",
            )
    return _copy_images(revision, source, Promotion(app=source.app, revision=source.number))


def keep_promoted_images(revision: Revision, previous: Revision | None) -> Revision:
    """Return `revision` with the promoted images of `previous` whose build inputs have not changed."""
    if previous is None or previous.promotion is None or previous.tree != revision.tree:
        return revision
    return _copy_images(revision, previous, previous.promotion)


def describe_promotion(revision: Revision, source: Revision) -> Iterator[str]:
    """Yield the plan's notes about a promotion, with a warning for each prebuilt image that differs."""
    yield f"runs the images of {source.app} r{source.number}; nothing is built"
    for component in revision.components:
        other = source.get_component(component.name)
        if other and not component.build and component.image != other.image:
            yield (
                f"{WARNING_PREFIX}{component.name} runs {component.image}, as configured for {revision.app}, and "
                f"not {source.images[component.name]}"
            )


def _copy_image_version(component: Component, other: Component | None) -> Component:
    """Return the component with the nonce of the other's build, or with its pin of the same tag."""
    if other and component.build and other.build:
        return component.model_copy(update={"build": component.build.model_copy(update={"nonce": other.build.nonce})})
    if other and other.image_pin and other.image == component.image:
        return component.model_copy(update={"image_pin": other.image_pin})
    return component


def _copy_images(revision: Revision, source: Revision, promotion: Promotion) -> Revision:
    images = {
        component.name: source.images[component.name]
        for component in revision.components
        if component.build and not _describe_mismatch(component, component.build, source)
    }
    return revision.model_copy(update={"images": revision.images | images, "promotion": promotion})


def _describe_mismatch(component: Component, build: BuildSpec, source: Revision) -> str:
    other = source.get_component(component.name)
    if other is None or other.build is None:
        return f"it does not build {component.name}"
    if source.get_tree(component.name) != source.tree:
        return f"its last deployment skipped {component.name}"
    if names := sorted({name for name, _ in build.args.items() ^ other.build.args.items()}):
        return f"the image of {component.name} contains other values of {', '.join(names)}"
    # Each environment has its own secrets, and the image contains none of them.
    ignored = {"secrets", "secret_versions"}
    is_same = build.model_dump(exclude=ignored) == other.build.model_dump(exclude=ignored)
    return "" if is_same else f"it builds {component.name} differently"
