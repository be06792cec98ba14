"""Whose build `iarnet logs --build` shows."""

import pytest

from iarnet.cli.commands.logs import built
from iarnet.errors import InvalidInput

DATABASE = {"name": "postgres", "image": "postgres:17"}
API = {"name": "api", "image": "iarnet/shop:1"}


def test_the_only_one_needs_no_name() -> None:
    assert built("shop", [DATABASE, API]) == "api"
    assert built("shop", [DATABASE, API | {"image": ""}]) == "api", "its first build runs"


def test_of_several_one_is_to_be_named() -> None:
    with pytest.raises(InvalidInput) as refused:
        built("shop", [API, {"name": "pages", "image": "iarnet/shop:2"}, DATABASE])
    assert "iarnet logs shop api --build" in (refused.value.hint or "")
