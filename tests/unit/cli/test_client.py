"""The command line's API client."""

import pytest

from iarnet.cli.client import ApiClient
from iarnet.errors import InvalidInput


@pytest.mark.parametrize("name", [".", ".."])
def test_dot_segment_is_refused_before_a_request_is_sent(name: str) -> None:
    with pytest.raises(InvalidInput, match="not a valid name"):
        ApiClient("http://127.0.0.1:1", "token").delete("apps", "shop", "previews", name)
