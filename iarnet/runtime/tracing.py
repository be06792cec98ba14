"""Tracing facade. Without a tracer, every function is a no-op and OpenTelemetry is not imported."""

import functools
from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, nullcontext
from typing import Any, Protocol, TypeVar

T = TypeVar("T")


class Tracer(Protocol):
    """The tracing backend."""

    def start_request_span(
        self, method: str, path: str, headers: Mapping[str, str]
    ) -> AbstractContextManager[object]:
        """Start a server span that continues the trace in the headers (W3C Trace Context) or begins a new one."""
        ...

    def start_span(self, name: str, attributes: Mapping[str, str]) -> AbstractContextManager[object]:
        """Start a child span of the current trace."""

    def get_trace_id(self) -> str:
        """Return the current trace ID as 32 hex digits, or an empty string outside a trace."""
        ...


# Module state, so that a span anywhere in the code needs nothing but its name.
_tracer: Tracer | None = None


def set_tracer(tracer: Tracer | None) -> None:
    """Set the tracer of this process. None disables tracing."""
    global _tracer
    _tracer = tracer


def start_request_span(method: str, path: str, headers: Mapping[str, str]) -> AbstractContextManager[object]:
    """Return a context manager for the span of an incoming HTTP request."""
    return _tracer.start_request_span(method, path, headers) if _tracer else nullcontext()


def start_span(name: str, **attributes: str) -> AbstractContextManager[object]:
    """Return a context manager for a child span. Outside a trace, the span is not recorded."""
    return _tracer.start_span(name, attributes) if _tracer else nullcontext()


def get_trace_id() -> str:
    """Return the current trace ID, or an empty string outside a trace."""
    return _tracer.get_trace_id() if _tracer else ""


def trace_methods(kind: str, *methods: str) -> Callable[[type[T]], type[T]]:
    """Return a class decorator that wraps async methods in spans named `{kind}.{method}`.

    Each span records the name of the method's first argument.
    """

    def decorate(cls: type[T]) -> type[T]:
        for method in methods:
            setattr(cls, method, _wrap_in_span(f"{kind}.{method.strip('_')}", getattr(cls, method)))
        return cls

    return decorate


def _wrap_in_span(name: str, method: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(method)
    async def wrapper(self: Any, *args: Any, **kwargs: Any) -> Any:
        if _tracer is None:
            return await method(self, *args, **kwargs)
        with _tracer.start_span(name, _span_attributes(self, *args)):
            return await method(self, *args, **kwargs)

    return wrapper


def _span_attributes(owner: Any, first: Any = None, *_: Any) -> dict[str, str]:
    """Return span attributes for a call's subject and provider. Repository URLs are never included."""
    subject = first if isinstance(first, str) else getattr(first, "name", getattr(first, "image", ""))
    provider = getattr(getattr(owner, "info", None), "id", "")
    return {key: text for key, text in (("iarnet.about", subject), ("iarnet.provider", provider)) if text}
