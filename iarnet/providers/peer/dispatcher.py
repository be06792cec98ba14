"""The owner's end of the provider methods: validates a member's request and runs it in that member's scope."""

from collections.abc import AsyncGenerator, Awaitable, Callable
from functools import partial
from typing import Any

from iarnet.errors import IarnetError
from iarnet.models.network import Member
from iarnet.network.base import PeerMethods, PeerStream
from iarnet.providers.peer.base import ProviderScope, ProviderScopes
from iarnet.providers.peer.codec import decode_arguments, encode_error, encode_result
from iarnet.providers.peer.exec import serve_exec
from iarnet.providers.peer.images import serve_image
from iarnet.providers.peer.methods import (
    CALLS,
    CONNECT,
    DEPLOY_WITH_FILES,
    ENSURE_IMAGE,
    EXECUTE,
    EXPORT_FILES,
    EXPORT_OUTPUTS,
    FEEDS,
    Arguments,
    Call,
    ConnectArguments,
    DeployArguments,
    ExecuteArguments,
    ExportArguments,
    Feed,
    ImageArguments,
    OutputArguments,
)
from iarnet.providers.peer.port_forwarding import serve_connection
from iarnet.providers.peer.task_files import serve_deployment, serve_outputs
from iarnet.providers.peer.written_files import serve_files


def register_provider_methods(methods: PeerMethods, scopes: ProviderScopes) -> None:
    """Offer the providers in `scopes` to the members of the network."""
    for call in CALLS:
        methods.add_call(call.name, partial(_answer_call, scopes, call))
    for feed in FEEDS:
        methods.add_stream(feed.name, partial(_answer_stream, scopes, feed.arguments, partial(_serve_feed, feed)))
    methods.add_stream(EXECUTE, partial(_answer_stream, scopes, ExecuteArguments, serve_exec))
    methods.add_stream(CONNECT, partial(_answer_stream, scopes, ConnectArguments, serve_connection))
    methods.add_stream(ENSURE_IMAGE, partial(_answer_stream, scopes, ImageArguments, serve_image))
    methods.add_stream(DEPLOY_WITH_FILES, partial(_answer_stream, scopes, DeployArguments, serve_deployment))
    methods.add_stream(EXPORT_OUTPUTS, partial(_answer_stream, scopes, OutputArguments, serve_outputs))
    methods.add_stream(EXPORT_FILES, partial(_answer_stream, scopes, ExportArguments, serve_files))


async def _answer_call(
    scopes: ProviderScopes, call: Call[Any, Any], member: Member, provider_id: str, payload: bytes
) -> bytes:
    # The error is part of the reply, because a status has no room for a component, its log and observed ports.
    try:
        scope = await scopes.get_scope(member, provider_id)
        return encode_result(await call.run(scope, decode_arguments(call.arguments, payload)))
    except IarnetError as error:
        return encode_error(error)


async def _answer_stream(
    scopes: ProviderScopes,
    kind: type[Arguments],
    serve: Callable[[ProviderScope, Arguments, PeerStream], Awaitable[None]],
    member: Member,
    provider_id: str,
    payload: bytes,
    stream: PeerStream,
) -> None:
    try:
        await serve(await scopes.get_scope(member, provider_id), decode_arguments(kind, payload), stream)
    except IarnetError as error:
        await stream.send(encode_error(error))


async def _serve_feed(feed: Feed[Any, Any], scope: ProviderScope, arguments: Any, stream: PeerStream) -> None:
    results = feed.run(scope, arguments)
    try:
        async for result in results:
            await stream.send(encode_result(result))
    finally:
        if isinstance(results, AsyncGenerator):
            await results.aclose()
