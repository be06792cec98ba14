"""Environment variables that point to localhost for a declared database.

A value like `DB_HOST=localhost` usually comes from the example file that Compose reads, and does not work in a
container.
"""

import re

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.backing_services import classify_connection_env
from iarnet.analysis.base import RepoFiles

_LOCALHOST = re.compile(
    r"(?P<before>^|://|@|@tcp\()(?:localhost|127\.0\.0\.1|host\.docker\.internal)(?::\d{1,5})?(?=$|[/,)?])"
)


def rewrite_localhost_db_env(_files: RepoFiles, app: AppDraft) -> None:
    """Point localhost connection variables at the declared service, if there is exactly one of its kind."""
    servers = [draft for draft in app.drafts if draft.service and not draft.inferred]
    for draft in app.drafts:
        for server in servers if draft.service is None else ():
            if sum(other.service is server.service for other in servers) == 1:
                _point_at_service(draft, server)


def _point_at_service(draft: ComponentDraft, server: ComponentDraft) -> None:
    assert server.service is not None, "the target must be a backing service"
    for name, variable in draft.env.items():
        part = classify_connection_env(name, server.service.prefixes)
        if variable.value is None or variable.secret or part not in ("url", "host", "address"):
            continue
        address = server.name if part == "host" else f"{server.name}:{server.port or server.service.port}"
        value = _LOCALHOST.sub(lambda found, to=address: f"{found['before']}{to}", variable.value)  # type: ignore[misc]
        draft.env[name] = variable.model_copy(update={"value": value})
