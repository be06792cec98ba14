import re

import pytest

from iarnet.models.component import BuildSpec
from iarnet.providers.builds.image_tags import image_name

BUILD = BuildSpec(context="web", dockerfile="web/Dockerfile")


def test_image_name_is_valid_and_stable() -> None:
    name = image_name("shop", "a" * 64, BUILD)
    assert re.fullmatch(r"iarnet/shop:[0-9a-f]{16}", name)
    assert name == image_name("shop", "a" * 64, BUILD, args={}, base_images={})


@pytest.mark.parametrize(
    "change",
    [
        {"content": "b"},
        {"build": BUILD.model_copy(update={"target": "x"})},
        {"build": BUILD.model_copy(update={"args": {"A": "1"}})},
        {"build": BuildSpec(context="web", dockerfile_inline="FROM a\n")},
        {"args": {"A": "1"}},
        {"base_images": {"python": "mirror/python"}},
    ],
)
def test_every_build_input_changes_the_name(change: dict[str, object]) -> None:
    same: dict[str, object] = {"app": "shop", "content": "a", "build": BUILD}
    assert image_name(**same) != image_name(**{**same, **change})  # type: ignore[arg-type]
