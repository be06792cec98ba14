"""Trace export over OTLP/HTTP. This module is imported only if tracing is configured.

Temporal's interceptor creates the workflow and activity spans, and propagates their context in headers.
"""

import asyncio
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager, contextmanager
from threading import Thread
from typing import Any

from opentelemetry import context, trace
from opentelemetry.context import Context
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.sdk.resources import Resource
from opentelemetry.sdk.trace import SpanLimits, TracerProvider
from opentelemetry.sdk.trace.export import BatchSpanProcessor, SpanExporter
from opentelemetry.sdk.trace.sampling import Decision, ParentBased, Sampler, SamplingResult
from opentelemetry.trace import SpanKind, Status, StatusCode
from opentelemetry.trace.propagation.tracecontext import TraceContextTextMapPropagator
from temporalio.client import Interceptor, OutboundInterceptor, StartWorkflowInput, WorkflowHandle
from temporalio.contrib.opentelemetry import TracingInterceptor

from activities.options import WATCH_WORKFLOW_TYPES
from iarnet import __version__
from iarnet.config.telemetry import TelemetrySettings
from iarnet.errors import IarnetError
from iarnet.runtime import tracing

_EXPORT_INTERVAL_MS = 1000
_FLUSH_TIMEOUT_S = 2.0
_METHOD = "http.request.method"
_START_WORKFLOW_PREFIX = "StartWorkflow:"


@asynccontextmanager
async def export_traces(settings: TelemetrySettings, node: str) -> AsyncIterator[Sequence[Interceptor]]:
    """Export this process's spans for the duration of the block, and yield the Temporal client interceptors.

    The standard `OTEL_EXPORTER_OTLP_*` variables for timeouts and client certificates apply.
    """
    provider = TracerProvider(
        sampler=ParentBased(_ChangeSampler()),
        resource=Resource.create({"service.name": "iarnet", "service.version": __version__, "host.name": node}),
        # Span events would contain stack traces, which belong in the log.
        span_limits=SpanLimits(max_events=0),
        shutdown_on_exit=False,
    )
    exporter = OTLPSpanExporter(
        endpoint=settings.traces_url,
        headers=settings.parse_headers() or None,
        certificate_file=str(settings.ca_file) if settings.ca_file else None,
    )
    provider.add_span_processor(BatchSpanProcessor(exporter, schedule_delay_millis=_EXPORT_INTERVAL_MS))
    tracer = provider.get_tracer("iarnet")
    tracing.set_tracer(_Tracer(tracer))
    try:
        yield [_Interceptor(tracer)]
    finally:
        tracing.set_tracer(None)
        await asyncio.to_thread(_flush, provider, exporter)


def _flush(provider: TracerProvider, exporter: SpanExporter) -> None:
    """Flush the remaining spans with a timeout, so that an unreachable collector cannot delay shutdown."""
    sending = Thread(target=provider.shutdown, daemon=True)
    sending.start()
    sending.join(_FLUSH_TIMEOUT_S)
    if sending.is_alive():
        exporter.shutdown()


class _Tracer:
    """Implements `iarnet.runtime.tracing.Tracer`."""

    def __init__(self, tracer: trace.Tracer) -> None:
        self._tracer = tracer

    @contextmanager
    def start_request_span(self, method: str, path: str, headers: Mapping[str, str]) -> Iterator[None]:
        parent = TraceContextTextMapPropagator().extract(headers)
        with self._span(f"{method} {path}", {_METHOD: method, "url.path": path}, SpanKind.SERVER, parent):
            yield

    @contextmanager
    def start_span(self, name: str, attributes: Mapping[str, str]) -> Iterator[None]:
        with self._span(name, attributes, SpanKind.INTERNAL):
            yield

    def get_trace_id(self) -> str:
        current = trace.get_current_span().get_span_context()
        return trace.format_trace_id(current.trace_id) if current.trace_flags.sampled else ""

    @contextmanager
    def _span(
        self, name: str, attributes: Mapping[str, str], kind: SpanKind, parent: Context | None = None
    ) -> Iterator[None]:
        """Start a span that records only an error's code; its message is not redacted yet."""
        with self._tracer.start_as_current_span(
            name, parent, kind, attributes, record_exception=False, set_status_on_exception=False
        ) as span:
            try:
                yield
            except BaseException as error:
                code = error.code if isinstance(error, IarnetError) else type(error).__name__
                span.set_status(Status(StatusCode.ERROR))
                span.set_attribute("error.type", code)
                raise


class _Interceptor(TracingInterceptor):
    def intercept_client(self, next: OutboundInterceptor) -> OutboundInterceptor:
        return _Outbound(super().intercept_client(next))


class _Outbound(OutboundInterceptor):
    """Detaches watches from traces.

    A watch outlives the change that starts it, and its own changes get new traces.
    """

    async def start_workflow(self, input: StartWorkflowInput) -> WorkflowHandle[Any, Any]:
        is_traced = trace.get_current_span().get_span_context().trace_flags.sampled
        if is_traced and not _is_watch(input.workflow):
            return await super().start_workflow(input)
        token = context.attach(Context())
        try:
            return await super().start_workflow(input)
        finally:
            context.detach(token)


class _ChangeSampler(Sampler):
    """Starts traces only for mutating requests and for changes that the node initiates.

    Watches, which never end, and status queries are not sampled.
    """

    def should_sample(
        self,
        parent_context: Context | None,
        trace_id: int,
        name: str,
        kind: SpanKind | None = None,
        attributes: Any = None,
        links: Any = None,
        trace_state: Any = None,
    ) -> SamplingResult:
        started = name.startswith(_START_WORKFLOW_PREFIX) and not _is_watch(name)
        is_root = started or _METHOD in (attributes or ())
        return SamplingResult(Decision.RECORD_AND_SAMPLE if is_root else Decision.DROP, attributes)

    def get_description(self) -> str:
        return "ChangeSampler"


def _is_watch(name: str) -> bool:
    return name.endswith(WATCH_WORKFLOW_TYPES)
