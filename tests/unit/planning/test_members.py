"""The members of a replicated resource are built on exactly the image of its single server."""

import pytest

from iarnet.apps.prepare.image_pins import ImagePinner
from iarnet.data.resource_types.catalog import load_builtin_types
from iarnet.errors import Conflict
from iarnet.models.component import BuildSpec, Component
from iarnet.models.image_pin import ImagePin
from iarnet.models.members import MemberLayout
from iarnet.planning.members import expand_members

OLD, NEW = (f"sha256:{digit * 64}" for digit in "12")


class MovedTag:
    """An engine on which every tag names the image `NEW`."""

    async def find_pin(self, image: str) -> ImagePin:
        return ImagePin(id=NEW)

    async def fetch_digest(self, image: str, project: str) -> str:
        return NEW


def create_server(pin: ImagePin | None) -> Component:
    return Component(name="server", kind="database", image="postgres:15", image_pin=pin)


def describe_build(pin: ImagePin | None) -> BuildSpec:
    template = load_builtin_types()["postgres"].replication
    assert template
    layout = MemberLayout(count=3, is_synchronous=True, port=5432, template=template)
    _, first, *others = expand_members("main", create_server(pin), layout)
    assert first.build
    assert [each.build for each in others] == [first.build] * 2
    return first.build


@pytest.mark.parametrize(
    ("pin", "base"),
    [(ImagePin(id=NEW, digest=OLD), f"postgres@{OLD}"), (ImagePin(id=OLD), "postgres:15"), (None, "postgres:15")],
)
def test_members_are_built_on_the_digest_if_there_is_one(pin: ImagePin | None, base: str) -> None:
    assert (describe_build(pin).dockerfile_inline or "").startswith(f"FROM {base}\n")


def test_another_image_without_a_digest_is_another_build() -> None:
    assert describe_build(ImagePin(id=OLD)) != describe_build(ImagePin(id=NEW))


async def test_moved_tag_is_refused_only_if_a_build_would_use_it() -> None:
    pinner = ImagePinner(MovedTag())
    for pin in (ImagePin(id=OLD, digest=OLD), ImagePin(id=NEW), None):
        await pinner.require_base_image("main", create_server(pin))

    with pytest.raises(Conflict, match="runs on image sha256:111111111111, but"):
        await pinner.require_base_image("main", create_server(ImagePin(id=OLD)))
