"""The command line's API client."""

import socket
from collections.abc import Iterator

import pytest

from iarnet.cli import client
from iarnet.cli.client import ApiClient
from iarnet.errors import InvalidInput, NodeUnreachable


@pytest.fixture
def silent_node() -> Iterator[ApiClient]:
    """Return a client whose connections are accepted, but never answered."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        yield ApiClient(f"http://127.0.0.1:{listener.getsockname()[1]}", "token")


@pytest.mark.parametrize("name", [".", ".."])
def test_dot_segment_is_refused_before_a_request_is_sent(name: str) -> None:
    with pytest.raises(InvalidInput, match="not a valid name"):
        ApiClient("http://127.0.0.1:1", "token").delete("apps", "shop", "previews", name)


def test_unanswered_change_gets_its_own_timeout_and_may_still_take_effect(
    silent_node: ApiClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(client, "_READ_TIMEOUT_S", 0.1)
    monkeypatch.setattr(client, "_CHANGE_TIMEOUT_S", 0.2)

    with pytest.raises(NodeUnreachable, match=r"has not responded for 0\.1 s") as read:
        silent_node.get("apps", "shop")
    with pytest.raises(NodeUnreachable, match=r"has not responded for 0\.2 s") as change:
        silent_node.patch("apps", "shop", "env", body={})

    assert "may still carry out" not in read.value.hint
    assert "may still carry out" in change.value.hint
