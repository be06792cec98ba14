"""Rollouts as the API shows them."""

from typing import Self

from pydantic import Field

from api.context import ApiContext
from iarnet.models.access import Resource
from iarnet.models.base import AppName, ComponentName, Timestamp, Value
from iarnet.models.project import DEFAULT_PROJECT
from iarnet.models.rollout import (
    ACTIVE_STATUSES,
    Rollout,
    RolloutComponent,
    RolloutId,
    RolloutSide,
    RolloutStatus,
    Verdict,
)
from iarnet.models.rollout_strategy import RolloutStrategy
from iarnet.traffic.published_ports import load_published_ports


class RevisionResponses(Value):
    """The instances of one revision, and their responses in the current step. `error_share` ranges from 0 to 1."""

    instances: tuple[str, ...] = Field(examples=[["iarnet-shop-web-r2-0"]])
    requests: int = Field(examples=[240])
    errors: int = Field(examples=[1])
    error_share: float = Field(examples=[0.004])
    p95_ms: int | None = Field(examples=[18])

    @classmethod
    def from_side(cls, side: RolloutSide) -> Self:
        """Summarize the stored counts."""
        counts = side.responses
        return cls(
            instances=tuple(side.instances),
            requests=counts.requests,
            errors=counts.errors,
            error_share=counts.error_share,
            p95_ms=counts.p95_ms,
        )


class RolloutComponentView(Value):
    """A component in a rollout. `weight` is the percentage of its requests that the new revision receives.

    Requests for `preview_host` reach the new revision. `preview_url` is null once the outcome is decided, and if the
    component has neither a published port nor that domain.
    """

    name: ComponentName
    settings: RolloutStrategy
    weight: int = Field(examples=[10])
    preview_host: str = Field(examples=["r2-5f0a7c0e8a57.localhost"])
    preview_url: str | None = Field(examples=["http://r2-5f0a7c0e8a57.localhost:32768"])
    stable: RevisionResponses
    candidate: RevisionResponses
    verdict: Verdict
    detail: str = Field(examples=["error rate 0.4% against 0.2%, p95 latency 18 ms against 17 ms"])


class RolloutView(Value):
    """The rollout of `revision`, which replaces `stable_revision`. `step` counts from 1.

    `reason` explains the status, and `actor` caused it. `problem` says why the rollout could not be ended yet.
    """

    id: RolloutId
    app: AppName
    project: str = Field(examples=["default"])
    revision: int = Field(examples=[2])
    stable_revision: int = Field(examples=[1])
    status: RolloutStatus
    is_open: bool
    step: int = Field(examples=[1])
    step_count: int = Field(examples=[2])
    reason: str = Field(examples=["step 1 of 2, web at 10%"])
    problem: str = Field(examples=[""])
    actor: str = Field(examples=["local-admin"])
    components: tuple[RolloutComponentView, ...]
    started_at: Timestamp
    finished_at: Timestamp | None


async def load_rollout_view(context: ApiContext, rollout: Rollout) -> RolloutView:
    """Build a rollout's view, with the preview addresses of one that is undecided."""
    components = [
        RolloutComponentView(
            name=c.name,
            settings=c.strategy,
            weight=rollout.get_weight(c),
            preview_host=c.preview_host,
            preview_url=await _find_preview_url(context, rollout.app, c)
            if rollout.status in ACTIVE_STATUSES
            else None,
            stable=RevisionResponses.from_side(c.stable),
            candidate=RevisionResponses.from_side(c.candidate),
            verdict=c.verdict,
            detail=c.detail,
        )
        for c in rollout.components
    ]
    derived = {"is_open": rollout.is_open, "step": rollout.step + 1, "step_count": rollout.step_count}
    project = await context.store.projects.find_project(Resource(kind="app", name=rollout.app))
    stored = rollout.model_dump(include={*RolloutView.model_fields})
    return RolloutView.model_validate(
        stored | derived | {"components": components, "project": project or DEFAULT_PROJECT}
    )


async def _find_preview_url(context: ApiContext, app: str, component: RolloutComponent) -> str | None:
    host = component.preview_host
    for domain in await context.store.domains.list(app):
        if (domain.host, domain.component) == (host, component.name) and not domain.redirect_to:
            is_plain = domain.certificate == "none"
            scheme, port, default = (
                ("http", context.http_port, 80) if is_plain else ("https", context.https_port, 443)
            )
            return f"{scheme}://{host}" + ("" if port == default else f":{port}")
    ports = [each for each in await load_published_ports(context.store, app) if each.component == component.name]
    return f"http://{host}:{max(ports, key=lambda each: each.is_entry).port}" if ports else None
