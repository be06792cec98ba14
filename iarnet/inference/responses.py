"""Relays an engine's response: restores the model's name, reads the usage and detects a broken stream.

Ordinary events are searched, not parsed. That is safe because JSON escapes every quotation mark inside a string.
"""

import json
import re
from collections.abc import AsyncGenerator, AsyncIterator, Callable
from contextlib import suppress
from typing import Any

from iarnet.errors import IarnetError, ServiceError
from iarnet.inference.requests import ModelRequest
from iarnet.models.inference import TokenUsage

_MAX_EVENT_BYTES = 8 * 1024 * 1024
_MAX_RESPONSE_BYTES = 128 * 1024 * 1024
_MAX_USAGE_BYTES = 64 * 1024
_MAX_ERROR_CHARACTERS = 2000
_MAX_TOKENS = 10**9
_MODEL = re.compile(rb'"model"\s*:\s*"(?:[^"\\]|\\.)*"')
_USAGE = re.compile(rb'"usage"\s*:\s*(?=\{)')
_DONE = (b"data: [DONE]\n\n", b"data:[DONE]\n\n")
_REJECTION_HINT = "Change the request, or use another model."


class ResponseRelay:
    """Relays the response to one attempt, and passes its usage to `record` at most once."""

    def __init__(self, request: ModelRequest, record: Callable[[TokenUsage], None]) -> None:
        self._request = request
        self._record: Callable[[TokenUsage], None] | None = record
        self._model_field = b'"model":' + json.dumps(request.model).encode().replace(b"\\", b"\\\\")
        self._usage: TokenUsage | None = None
        self._generated_tokens = 0

    async def relay_events(self, body: AsyncIterator[bytes]) -> AsyncGenerator[bytes, None]:
        """Yield whole server-sent events. Raises `ServiceError` unless the last one is `[DONE]`."""
        pending = b""
        async for chunk in body:
            pending = (pending + chunk).replace(b"\r\n", b"\n")
            if (end := pending.rfind(b"\n\n")) < 0:
                self._check_size(len(pending), _MAX_EVENT_BYTES)
                continue
            events, pending = self._rewrite_events(pending[: end + 2]), pending[end + 2 :].lstrip(b"\n")
            if is_done := events.endswith(_DONE):
                self.finish()
            if events:
                yield events
            if is_done:
                # A connection is reused only if its response was read to the end.
                with suppress(IarnetError):
                    await anext(body, None)
                return
        raise self._create_error("ended its stream before the answer was complete")

    async def relay_document(self, body: AsyncIterator[bytes]) -> AsyncGenerator[bytes, None]:
        """Yield a JSON response in one piece. Raises `ServiceError` if it is incomplete."""
        document = (await self._read(body, _MAX_RESPONSE_BYTES)).strip()
        if not (document.startswith(b"{") and document.endswith(b"}")):
            raise self._create_error("did not respond with a JSON object")
        self._read_usage(document)
        self._generated_tokens = 0 if self._request.route == "embeddings" else len(document) // 4
        self.finish()
        yield _MODEL.sub(self._model_field, document)

    async def relay_rejection(self, body: AsyncIterator[bytes]) -> AsyncGenerator[bytes, None]:
        """Yield an engine's error in OpenAI's format. It may quote the prompt, so it never becomes an exception."""
        self.discard()
        document = _parse_object(await self._read(body, _MAX_RESPONSE_BYTES))
        error = document.get("error", document)
        fields = error if isinstance(error, dict) else {"message": error}
        message, code, param = (
            value[:_MAX_ERROR_CHARACTERS] if isinstance(value := fields.get(key), str) else None
            for key in ("message", "code", "param")
        )
        message = (message or "The model rejected the request").removesuffix(_REJECTION_HINT).rstrip(". \n")
        rejection = {"message": f"{message}. {_REJECTION_HINT}", "type": "invalid_request_error", "param": param}
        yield json.dumps({"error": rejection | {"code": code or "rejected_by_model"}}).encode()

    def finish(self) -> None:
        """Record the usage that the engine reported, or else an estimate."""
        record, self._record = self._record, None
        if record:
            record(self._usage or self._estimate_usage())

    def discard(self) -> None:
        """Record nothing, because the attempt has failed."""
        self._record = None

    def _rewrite_events(self, events: bytes) -> bytes:
        if _USAGE.search(events):
            events = b"".join(each + b"\n\n" for each in events.split(b"\n\n")[:-1] if self._keep_event(each))
        # Engines send about one token in each event.
        self._generated_tokens += events.count(b'"choices"')
        return _MODEL.sub(self._model_field, events)

    def _keep_event(self, event: bytes) -> bool:
        if not self._read_usage(event) or self._request.wants_usage:
            return True
        return bool(_parse_object(event.partition(b"data:")[2]).get("choices"))

    def _read_usage(self, document: bytes) -> bool:
        """Keep the counts of the document's `usage` if they are valid, and return whether it has that field."""
        if not (found := _USAGE.search(document)):
            return False
        usage = _parse_object(document[found.end() : found.end() + _MAX_USAGE_BYTES])
        prompt, completion = usage.get("prompt_tokens"), usage.get("completion_tokens") or 0
        if all(isinstance(count, int) and 0 <= count <= _MAX_TOKENS for count in (prompt, completion)):
            self._usage = TokenUsage.model_validate({"prompt_tokens": prompt, "completion_tokens": completion})
        return True

    def _estimate_usage(self) -> TokenUsage:
        prompt = self._request.estimate_prompt_tokens()
        return TokenUsage(prompt_tokens=prompt, completion_tokens=self._generated_tokens, is_estimated=True)

    async def _read(self, body: AsyncIterator[bytes], limit_bytes: int) -> bytes:
        received = bytearray()
        async for chunk in body:
            received += chunk
            self._check_size(len(received), limit_bytes)
        return bytes(received)

    def _check_size(self, size_bytes: int, limit_bytes: int) -> None:
        if size_bytes > limit_bytes:
            raise self._create_error(f"sent more than {limit_bytes // 2**20} MiB in one piece")

    def _create_error(self, problem: str) -> ServiceError:
        hint = f"Retry. If it fails again, run `iarnet models show {self._request.model}`."
        return ServiceError(f"The model's server {problem}.", where=self._request.model, hint=hint)


def _parse_object(text: bytes) -> dict[str, Any]:
    """Return the JSON object at the start of the text, or an empty one."""
    try:
        value, _ = json.JSONDecoder().raw_decode(text.decode(errors="replace").lstrip())
    except (ValueError, RecursionError):
        return {}
    return value if isinstance(value, dict) else {}
