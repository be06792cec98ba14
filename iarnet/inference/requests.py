"""Validation of requests in the format of OpenAI's API; see decision 0333.

No error quotes a value of the request, because it may be a prompt.
"""

import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from iarnet.errors import InvalidInput
from iarnet.models.devices import MAX_MODEL_LENGTH
from iarnet.models.inference import InferenceRoute

MAX_REQUEST_BYTES = 8_000_000
"""Leaves room in a message between members for the fields that are added."""

_MAX_CHOICES = 128
_CHARACTERS_PER_TOKEN = 4
_GENERATION_FIELDS = frozenset(
    {
        *("model", "user", "metadata", "stream", "stream_options", "max_tokens", "n", "stop", "seed", "temperature"),
        *("top_p", "frequency_penalty", "presence_penalty", "logit_bias", "logprobs", "response_format"),
        # Engines add these to OpenAI's fields. They affect only the request's own tokens.
        *("top_k", "min_p", "typical_p", "repeat_penalty", "repetition_penalty", "min_tokens", "ignore_eos"),
    }
)
_FIELDS: dict[InferenceRoute, frozenset[str]] = {
    "chat/completions": _GENERATION_FIELDS.union(
        ("messages", "max_completion_tokens", "top_logprobs", "reasoning_effort", "verbosity", "prediction"),
        ("tools", "tool_choice", "parallel_tool_calls", "functions", "function_call", "modalities", "audio"),
        ("prompt_cache_key", "safety_identifier", "chat_template_kwargs"),
    ),
    "completions": _GENERATION_FIELDS.union(("prompt", "suffix", "echo")),
    "embeddings": frozenset({"model", "user", "input", "encoding_format", "dimensions"}),
}
_PROMPT_FIELDS: dict[InferenceRoute, str] = {
    "chat/completions": "messages",
    "completions": "prompt",
    "embeddings": "input",
}
# Clients send these defaults of fields that are not forwarded.
_DEFAULTS = {"store": False, "best_of": 1, "service_tier": "auto", "stream": False}
_TEMPLATE_ARGUMENTS = ("enable_thinking", "reasoning_effort", "thinking")
_ROLES = ("system", "developer", "user", "assistant", "tool", "function")
_PART_TYPES = ("text", "refusal", "image_url", "input_audio")


@dataclass(frozen=True)
class ModelRequest:
    """A validated request.

    Attributes:
        document: The body for an engine. For a stream, it always asks for the usage.
        encoded: `document` as JSON.
        wants_usage: Whether the client itself asked for the usage of a stream.
    """

    route: InferenceRoute
    model: str
    is_stream: bool
    wants_usage: bool
    document: Mapping[str, Any] = field(repr=False)
    encoded: bytes = field(repr=False)

    def estimate_prompt_tokens(self) -> int:
        """Return a token for every four characters of text, which is typical of English. Media are not counted."""
        pending = [self.document.get(key) for key in (_PROMPT_FIELDS[self.route], "suffix", "tools", "functions")]
        characters = 0
        while pending:
            value = pending.pop()
            if isinstance(value, dict):
                pending += (each for key, each in value.items() if key not in ("image_url", "input_audio"))
            elif isinstance(value, list):
                pending += value
            elif value is not None:
                characters += len(value) if isinstance(value, str) else _CHARACTERS_PER_TOKEN
        return -(-characters // _CHARACTERS_PER_TOKEN)


def parse_request(route: InferenceRoute, body: bytes) -> ModelRequest:
    """Validate the body of a request. Raises `InvalidInput`, whose `where` is the field."""
    try:
        document = json.loads(body)
        if isinstance(document, dict):
            return _validate(route, document)
    except (ValueError, RecursionError):
        pass
    raise InvalidInput("The body is not a valid JSON object.", where="body", hint="Send a JSON object in UTF-8.")


def _validate(route: InferenceRoute, sent: dict[str, Any]) -> ModelRequest:
    document = {key: value for key, value in sent.items() if value is not None and value != _DEFAULTS.get(key)}
    if (unknown := next((key for key in document if key not in _FIELDS[route]), None)) is not None:
        name = unknown if unknown.isidentifier() and len(unknown) <= 64 else "body"
        hint = f"Remove it. The supported fields are {', '.join(sorted(_FIELDS[route]))}."
        raise InvalidInput(f"Unsupported field in the request: {name}.", where=name, hint=hint)
    model, prompt_field = document.get("model"), _PROMPT_FIELDS[route]
    if not (isinstance(model, str) and model.isprintable() and 0 < len(model) <= MAX_MODEL_LENGTH):
        raise _create_field_error("model", "the name of a model that `GET /v1/models` lists")
    if not isinstance(document.get(prompt_field), list if route == "chat/completions" else str | list):
        raise _create_field_error(prompt_field, "a list" if route == "chat/completions" else "a string or a list")
    if not (isinstance(choices := document.get("n", 1), int) and 1 <= choices <= _MAX_CHOICES):
        raise _create_field_error("n", f"a number from 1 to {_MAX_CHOICES}")
    arguments = document.get("chat_template_kwargs", {})
    if not (isinstance(arguments, dict) and all(key in _TEMPLATE_ARGUMENTS for key in arguments)):
        raise _create_field_error("chat_template_kwargs", f"an object with only {', '.join(_TEMPLATE_ARGUMENTS)}")
    for number, message in enumerate(document.get("messages", ())):
        _check_message(message, f"messages[{number}]")
    if not isinstance(is_stream := document.get("stream", False), bool):
        raise _create_field_error("stream", "true or false")
    if not isinstance(options := document.pop("stream_options", {}), dict):
        raise _create_field_error("stream_options", "an object")
    if is_stream:
        document["stream_options"] = {"include_usage": True}
    encoded = json.dumps(document, ensure_ascii=False, allow_nan=False, separators=(",", ":")).encode()
    return ModelRequest(route, model, is_stream, bool(options.get("include_usage")), document, encoded)


def _check_message(message: object, where: str) -> None:
    """Refuse content that an engine would download or read from its disk, as it does for the URL of an image."""
    if not isinstance(message, dict) or not isinstance(content := message.get("content") or "", str | list):
        raise _create_field_error(where, "an object whose content is a string or a list of parts")
    # llama.cpp would log such a message with its content.
    if message.get("role") not in _ROLES:
        raise _create_field_error(f"{where}.role", f"one of {', '.join(_ROLES)}")
    for part in content if isinstance(content, list) else ():
        kind = part.get("type") if isinstance(part, dict) else None
        if kind not in _PART_TYPES or not part.keys() <= {"type", kind, "cache_control"}:
            raise _create_field_error(f"{where}.content", f"parts of the types {', '.join(_PART_TYPES)}")
        if kind in ("image_url", "input_audio") and not _is_inline(part.get(kind)):
            raise _create_field_error(f"{where}.content", "inline media, such as `data:image/png;base64,...`")


def _is_inline(media: object) -> bool:
    fields = media if isinstance(media, dict) else {"url": media}
    url, data = fields.get("url", "data:"), fields.get("data", "")
    return isinstance(url, str) and url.startswith("data:") and isinstance(data, str) and ":" not in data


def _create_field_error(where: str, expected: str) -> InvalidInput:
    return InvalidInput(f"The field {where} is missing or invalid.", where=where, hint=f"Send {expected}.")
