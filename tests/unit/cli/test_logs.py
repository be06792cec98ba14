"""Selection of the component for `iarnet logs --build`."""

import pytest

from iarnet.cli.commands.logs import find_built_component
from iarnet.errors import InvalidInput

DATABASE = {"name": "postgres", "image": "postgres:17"}
API = {"name": "api", "image": "iarnet/shop:1"}


def test_selects_only_built_component() -> None:
    assert find_built_component("shop", [DATABASE, API]) == "api"
    assert find_built_component("shop", [DATABASE, API | {"image": ""}]) == "api", "its first build is still running"


def test_requires_component_when_several_are_built() -> None:
    with pytest.raises(InvalidInput) as raised:
        find_built_component("shop", [API, {"name": "pages", "image": "iarnet/shop:2"}, DATABASE])
    assert "iarnet logs shop -c api --build" in (raised.value.hint or "")
