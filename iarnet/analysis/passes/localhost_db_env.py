"""Settings by which a program looks for a declared database on its author's machine: `DB_HOST=localhost`, from the
example that the compose file takes it from. In its own container nobody answers there."""

import re

from iarnet.analysis.draft import Draft, Findings
from iarnet.analysis.services import role

_HOME = re.compile(
    r"(?P<before>^|://|@|@tcp\()(?:localhost|127\.0\.0\.1|host\.docker\.internal)(?::\d{1,5})?(?=$|[/,)?])"
)


def bring_home(findings: Findings) -> None:
    """They lead to the component that is meant, of which there is one."""
    servers = [draft for draft in findings.drafts if draft.service and not draft.inferred]
    for draft in findings.drafts:
        for server in servers if draft.service is None else ():
            if sum(other.service is server.service for other in servers) == 1:
                _lead(draft, server)


def _lead(draft: Draft, server: Draft) -> None:
    assert server.service is not None, "only servers are led to"
    for name, setting in draft.env.items():
        part = role(name, server.service.prefixes)
        if setting.value is None or setting.secret or part not in ("url", "host", "address"):
            continue
        address = server.name if part == "host" else f"{server.name}:{server.port or server.service.port}"
        value = _HOME.sub(lambda found, to=address: f"{found['before']}{to}", setting.value)  # type: ignore[misc]
        draft.env[name] = setting.model_copy(update={"value": value})
