"""HTTP requests to addresses that `ssrf_guard` has checked, so that a second DNS answer cannot change the server."""

from collections.abc import AsyncIterator, Sequence
from contextlib import aclosing, asynccontextmanager

import httpx


@asynccontextmanager
async def stream_pinned(
    client: httpx.AsyncClient, request: httpx.Request, addresses: Sequence[str]
) -> AsyncIterator[httpx.Response]:
    """Send a request to the first IP address that accepts a connection, and yield the unread response.

    Without addresses, the client's proxy resolves the host. Redirects are left to the caller, which must check them.
    The client must not keep connections for another host: it would find them by address, and verify no certificate.

    Raises:
        httpx.HTTPError: The request failed.
    """
    async with aclosing(await _send(client, request, addresses)) as response:
        yield response


async def _send(client: httpx.AsyncClient, request: httpx.Request, addresses: Sequence[str]) -> httpx.Response:
    url = request.url
    for address in addresses:
        request.url = url.copy_with(host=address)
        request.extensions["sni_hostname"] = url.raw_host.decode()
        try:
            return await client.send(request, stream=True, follow_redirects=False)
        except (httpx.ConnectError, httpx.ConnectTimeout) as error:
            # A failed handshake says more than the refusal of another address would.
            if address == addresses[-1] or "SSL" in str(error):
                raise
    return await client.send(request, stream=True, follow_redirects=False)
