"""A Model Context Protocol (MCP) server whose tools call a node's REST API (decision 0246)."""

import json
from collections.abc import Callable
from typing import Any

from mcp.server import MCPServer
from mcp.server.mcpserver import Context
from mcp.server.mcpserver.exceptions import ToolError, UnexpectedToolError
from mcp.types import CallToolResult, InputRequiredResult, TextContent, ToolAnnotations
from pydantic import ValidationError

from iarnet import __version__
from iarnet.cli.client import INVALID_FIELD_HINT, ApiClient
from iarnet.cli.mcp_server.read_tools import ReadTools
from iarnet.cli.mcp_server.results import UNTRUSTED_NOTICE, Failure, limit_size
from iarnet.cli.mcp_server.runs import RunFailed
from iarnet.cli.mcp_server.write_tools import WriteTools
from iarnet.errors import Forbidden, IarnetError, InvalidInput, NotFound

_INSTRUCTIONS = (
    "IARNet deploys applications from Git repositories. To diagnose one, start with `explain_failure`. "
    f"A failed call returns a JSON object with a stable `code` and a `hint`. {UNTRUSTED_NOTICE}"
)
_SCHEMA_HINT = "See the tool's input schema."
_ADDITIVE_TOOLS = ("create_app", "import_app")


def create_server(connect: Callable[[], ApiClient], *, allow_writes: bool) -> MCPServer[None]:
    """Return a server with the read-only tools and, with `allow_writes`, those that change applications.

    Args:
        connect: Returns the client for one call, or raises `IarnetError`.
        allow_writes: Without it, the other tools are not registered.
    """
    server = _Server("iarnet", instructions=_INSTRUCTIONS, version=__version__, log_level="WARNING")
    for name in _list_tool_names(ReadTools):
        hints = ToolAnnotations(read_only_hint=True, open_world_hint=False)
        server.add_tool(getattr(ReadTools(connect), name), annotations=hints)
    for name in _list_tool_names(WriteTools) if allow_writes else ():
        hints = ToolAnnotations(
            read_only_hint=False,
            destructive_hint=name not in _ADDITIVE_TOOLS,
            idempotent_hint=False,
            open_world_hint=True,
        )
        server.add_tool(getattr(WriteTools(connect), name), annotations=hints)
    return server


class _Server(MCPServer[None]):
    """Reports errors with the codes of the REST API."""

    async def call_tool(
        self, name: str, arguments: dict[str, Any], context: Context[None, Any] | None = None
    ) -> CallToolResult | InputRequiredResult:
        try:
            await self._check_call(name, arguments)
            return await super().call_tool(name, arguments, context)
        except IarnetError as error:
            return _create_error_result(error)
        except ToolError as error:
            if known := _find_known_error(error):
                return _create_error_result(known)
            raise

    async def _check_call(self, name: str, arguments: dict[str, Any]) -> None:
        """Reject an unknown tool, and an unknown argument, which the SDK would ignore."""
        tool = next((each for each in await self.list_tools() if each.name == name), None)
        if tool is None and name in _list_tool_names(WriteTools):
            hint = "The user can enable it by starting the server as `iarnet node mcp --allow-writes`."
            raise Forbidden(f"The server is read-only, so {name} is disabled.", where=name, hint=hint)
        if tool is None:
            raise NotFound(f"Tool {name!r} not found.", where=name, hint="List the tools with `tools/list`.")
        if unknown := sorted(arguments.keys() - tool.input_schema["properties"].keys()):
            raise InvalidInput(f"{name} has no argument {unknown[0]!r}.", where=unknown[0], hint=_SCHEMA_HINT)


def _list_tool_names(tools: type) -> list[str]:
    return [name for name in vars(tools) if not name.startswith("_")]


def _find_known_error(error: ToolError) -> IarnetError | None:
    cause = error.__cause__
    if isinstance(cause, ValidationError) and not isinstance(error, UnexpectedToolError):
        first = cause.errors()[0]
        where = ".".join(map(str, first["loc"]))
        return InvalidInput(f"{where}: {first['msg']}.", where=where, hint=_SCHEMA_HINT)
    if isinstance(cause, RunFailed):
        return cause.error
    return cause if isinstance(cause, IarnetError) else None


def _create_error_result(error: IarnetError) -> CallToolResult:
    """Return the error as JSON text. Some clients check structured content against the schema of a success."""
    hint = _SCHEMA_HINT if error.hint == INVALID_FIELD_HINT else error.hint
    failure = Failure.model_validate(error.details() | {"hint": hint}).model_dump(exclude_defaults=True)
    text = json.dumps(limit_size(failure | {"notice": UNTRUSTED_NOTICE}), ensure_ascii=False)
    return CallToolResult(content=[TextContent(type="text", text=text)], is_error=True)
