import os
from collections.abc import AsyncIterator
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from tests.support.providers.kubernetes_api_server import FakeApiServer


@pytest.fixture
async def api_server(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator["FakeApiServer"]:
    from tests.support.providers.kubernetes_api_server import FakeApiServer

    # The server has no TLS, and loading the system's CA certificates would take most of each test's time.
    monkeypatch.setenv("SSL_CERT_FILE", os.devnull)
    server = FakeApiServer()
    await server.start()
    yield server
    await server.stop()
