"""Name derivation and validation of repository references."""

import pytest

from api.schemas.requests import build_git_source, derive_name
from iarnet.errors import InvalidInput, InvalidUrl


@pytest.mark.parametrize(
    ("title", "url", "name"),
    [
        ("My Web App", "", "my-web-app"),
        ("  --Shop!! ", "", "shop"),
        ("商店", "https://example.com/team/Shop_2.git/", "shop-2"),
        ("", "git@example.com:shop.git", "shop"),
        ("x" * 60, "", "x" * 40),
        ("a" * 39 + " b", "", "a" * 39),
    ],
)
def test_derives_name_from_title_or_repository(title: str, url: str, name: str) -> None:
    assert derive_name(title, url) == name


def test_derive_name_needs_usable_characters() -> None:
    with pytest.raises(InvalidInput):
        derive_name("商店", "https://example.com/店.git")


@pytest.mark.parametrize("subdir", ["/etc", "..", "a/../../b", "a/.."])
def test_rejects_subdir_outside_repository(subdir: str) -> None:
    with pytest.raises(InvalidInput):
        build_git_source("https://example.com/r.git", "", subdir=subdir)


def test_rejects_url_with_password_without_echoing_it() -> None:
    with pytest.raises(InvalidUrl) as raised:
        build_git_source("https://me:hunter2@example.com/r.git", "")
    assert "hunter2" not in str(raised.value.details())
