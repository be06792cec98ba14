"""Call the tools of an MCP server through the SDK's client."""

import json
from typing import Any

from mcp import Client
from mcp.types import TextContent


async def call_tool(client: Client, tool: str, **arguments: Any) -> Any:
    """Return the structured result of a call that must succeed."""
    result = await client.call_tool(tool, arguments)
    assert not result.is_error, result.content
    return result.structured_content


async def call_failing_tool(client: Client, tool: str, **arguments: Any) -> Any:
    """Return the error of a call that must fail."""
    result = await client.call_tool(tool, arguments)
    assert result.is_error, result.content
    (content,) = result.content
    assert isinstance(content, TextContent)
    return json.loads(content.text)
