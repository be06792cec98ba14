"""Builders of rollouts."""

from datetime import UTC, datetime
from typing import Any

from iarnet.models.rollout import Rollout, RolloutComponent, RolloutSide
from iarnet.models.rollout_strategy import RolloutStrategy

START = datetime(2026, 1, 1, tzinfo=UTC)


def build_rollout(strategy: RolloutStrategy = RolloutStrategy(strategy="canary"), **fields: Any) -> Rollout:
    """Build the rollout of revision 2 of `shop`, in its first step."""
    web = RolloutComponent(
        name="web",
        strategy=strategy,
        ports=(8000,),
        preview_host="preview.localhost",
        stable=RolloutSide(instances={"iarnet-shop-web-r1-0": 1}),
        candidate=RolloutSide(instances={"iarnet-shop-web-r2-0": 2}),
    )
    defaults = {"id": "shop.2", "app": "shop", "revision": 2, "stable_revision": 1, "status": "progressing"}
    return Rollout(**{**defaults, "components": (web,), "started_at": START, "step_started_at": START, **fields})
