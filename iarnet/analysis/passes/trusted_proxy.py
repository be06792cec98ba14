"""Trust in the gateway's `X-Forwarded-*` headers.

The gateway terminates TLS and reports that in a header, which Gunicorn and Uvicorn accept only from localhost by
default. Without it, Django rejects every form submission and other frameworks generate plain HTTP links.
"""

from iarnet.analysis.app_draft import AppDraft
from iarnet.analysis.base import RepoFiles
from iarnet.analysis.component_defaults import SERVER_KINDS

_TRUSTED_IPS_ENV = "FORWARDED_ALLOW_IPS"
_FRAMEWORKS = ("django", "fastapi", "starlette")


def trust_forwarded_headers(_files: RepoFiles, app: AppDraft) -> None:
    """Set `FORWARDED_ALLOW_IPS` for Python servers with their own Dockerfile; generated ones already set it.

    See https://docs.gunicorn.org/en/stable/settings.html#forwarded-allow-ips.
    """
    for draft in app.drafts:
        build = draft.build
        if draft.kind in SERVER_KINDS and draft.facts.get("framework") in _FRAMEWORKS and build and build.dockerfile:
            draft.set_fallback_env(_TRUSTED_IPS_ENV, "*")
