"""Who comes by HTTPS reaches a program through the gateway, which says so in a header. Gunicorn and Uvicorn believe
it from their own machine alone unless a setting allows others. Django refuses every form otherwise, and links that
other programs make lead away from HTTPS."""

from iarnet.analysis.defaults import SERVING
from iarnet.analysis.draft import Findings

_ALLOWED = "FORWARDED_ALLOW_IPS"
_FRAMEWORKS = ("django", "fastapi", "starlette")


def trust_gateway(findings: Findings) -> None:
    """Where the image is the repository's own; generated ones have it
    (https://docs.gunicorn.org/en/stable/settings.html#forwarded-allow-ips)."""
    for draft in findings.drafts:
        build = draft.build
        if draft.kind in SERVING and draft.facts.get("framework") in _FRAMEWORKS and build and build.dockerfile:
            draft.set(_ALLOWED, "*")
