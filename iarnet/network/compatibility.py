"""The rules that let members with different versions of IARNet work together (decision 0349). No I/O.

Two members use the highest protocol version that both support. Within a version, their JSON messages may gain fields.
A sender omits defaults, so an option is sent only if it is used. The receiver of a request refuses a field that it
does not know, because it could not honor it. The receiver of a reply or a description ignores such a field.
"""

from typing import NamedTuple, TypeVar

from pydantic import BaseModel, ValidationError

from iarnet import __version__
from iarnet.errors import InvalidInput, ProtocolMismatch

VERSION_HINT = "Compare the versions in `iarnet network peers`, and upgrade the older node."

_Message = TypeVar("_Message", bound=BaseModel)


class ProtocolRange(NamedTuple):
    """The oldest and the newest version of the protocol between members that a node supports."""

    oldest: int
    newest: int

    def __str__(self) -> str:
        return f"version {self.newest}" if self.oldest == self.newest else f"versions {self.oldest} to {self.newest}"


PROTOCOL_RANGE = ProtocolRange(1, 1)


def negotiate_protocol(other: ProtocolRange, *, other_name: str, own_name: str) -> int:
    """Return the highest protocol version that this node and another one support.

    Raises:
        ProtocolMismatch: They have none in common. The hint names the node to upgrade.
    """
    version = min(other.newest, PROTOCOL_RANGE.newest)
    if version >= max(other.oldest, PROTOCOL_RANGE.oldest):
        return version
    older = other_name if other.newest < PROTOCOL_RANGE.newest else own_name
    raise ProtocolMismatch(
        f"No common protocol version: {other_name} supports {other}, and {own_name} (IARNet {__version__}) supports "
        f"{PROTOCOL_RANGE}.",
        where=older,
        hint=f"Upgrade IARNet on {older}.",
    )


def encode_request(request: BaseModel) -> bytes:
    """Serialize a request to a member, without the fields that have their defaults."""
    return request.model_dump_json(exclude_defaults=True).encode()


def parse_request(kind: type[_Message], payload: bytes, subject: str) -> _Message:
    """Parse a message that this node must act on. Errors call it `subject`, and never repeat a value.

    Raises:
        InvalidInput: It is malformed, or has a field or a choice that this version does not know.
    """
    try:
        return kind.model_validate_json(payload)
    except ValidationError as error:
        first = error.errors()[0]
    field = "".join(filter(str.isprintable, ".".join(map(str, first["loc"]))[:200])) or "payload"
    if unknown := {"extra_forbidden": "the field", "literal_error": "the value of"}.get(first["type"]):
        message = f"{subject} is invalid: its receiver runs IARNet {__version__}, which lacks {unknown} `{field}`."
        raise InvalidInput(message, where=field, hint="Upgrade IARNet on that node, or do not use the option there.")
    problem = "".join(filter(str.isprintable, first["msg"][:500]))
    raise InvalidInput(f"{subject} is invalid: {field}: {problem}.", where=field, hint=VERSION_HINT)
