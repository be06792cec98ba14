"""The versions that the CLI and a node announce to each other (decision 0349)."""

import re

from iarnet import __version__
from iarnet.errors import ProtocolMismatch

OLDEST_CLIENT = "0.1.0"
"""The oldest CLI that this node serves. Raise it with a breaking change of the API."""

VERSION_HEADER = "x-iarnet-version"
"""The response header in which a node tells the CLI its version."""

USER_AGENT = f"iarnet-cli/{__version__}"

_VERSION = r"\d{1,4}\.\d{1,4}\.\d{1,4}"


def parse_version(text: str) -> tuple[int, ...]:
    """Return the major, minor and patch numbers with which a text starts, or nothing if it is not a version."""
    match = re.match(_VERSION, text, re.ASCII)
    return tuple(map(int, match[0].split("."))) if match else ()


def read_client_version(user_agent: str) -> str:
    """Return the version in the CLI's `User-Agent`, or an empty string for any other client."""
    match = re.match(f"iarnet-cli/({_VERSION})", user_agent, re.ASCII)
    return match[1] if match else ""


def create_older_node_error(missing: str, *, client: str, node: str) -> ProtocolMismatch:
    """Return the error for a command that needs something, such as "the field `x`", that an older node lacks."""
    return ProtocolMismatch(
        f"The client has version {client}. The node has {node}, which lacks {missing}.",
        where="iarnet node show",
        hint=f"Upgrade the node to {client}, or use a client of version {node}.",
    )
