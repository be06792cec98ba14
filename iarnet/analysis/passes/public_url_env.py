"""Environment variables from which an application builds links to itself, such as `APP_URL`.

If the code defaults to localhost, the variable is set explicitly so that a deployment can rewrite it to the public
URL (see `iarnet/planning/public_urls.py`).
"""

import json
from posixpath import normpath

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import RepoFiles
from iarnet.analysis.component_defaults import SERVER_KINDS
from iarnet.analysis.dockerfiles.patches import add_startup_step
from iarnet.models.component import BROWSER_ENV_PREFIXES
from iarnet.models.source_rewrite import SourceRewrite
from iarnet.planning.public_urls import LOCALHOST_URL_PREFIX, PUBLIC_URL_VARIABLE


def set_public_url_env(_files: RepoFiles, app: AppDraft) -> None:
    """Set each unset public URL variable that defaults to localhost to the component's own localhost URL."""
    for draft in app.drafts:
        if draft.kind in SERVER_KINDS and draft.port:
            for name, value in _localhost_defaults(draft).items():
                draft.set_fallback_env(name, value)


def rewrite_nextjs_public_urls(_files: RepoFiles, app: AppDraft) -> None:
    """Rewrite the public URL in a Next.js browser bundle at container startup.

    Next.js inlines the variable at build time, before the URL is known. Server-side code keeps calling the address
    inside the container.
    """
    for draft in app.drafts:
        if draft.facts.get("framework") == "next" and draft.user:
            for name, variable in sorted(draft.env.items()):
                if (
                    name.startswith(BROWSER_ENV_PREFIXES)
                    and PUBLIC_URL_VARIABLE.fullmatch(name)
                    and LOCALHOST_URL_PREFIX.fullmatch(variable.value or "")
                ):
                    edit = f'xargs -r sed -i "s#{variable.value}#${name}#g"'
                    step = f"grep -rlsF {variable.value} .next/static | {edit}"
                    draft.set_dockerfile(add_startup_step(draft.generated_dockerfile, step))
                    reason = "The browser bundle is built before the public URL is known"
                    file, old = normpath(f"{draft.root}/.next/static"), variable.value or ""
                    step = json.dumps(step)[1:-1]
                    draft.rewrites.append(SourceRewrite(file=file, old=old, new=f"${name}", reason=reason, step=step))


def _localhost_defaults(draft: ComponentDraft) -> dict[str, str]:
    """Return the variables to set. A default with another port refers to a different component and is skipped."""
    own_ports = {number for port in draft.facts["ports"] for number in (port.port, port.host_port)}
    found: dict[str, str] = {}
    for evidence in draft.evidence:
        name = evidence.fact.removeprefix(f"{draft.name}.env.")
        localhost = (
            LOCALHOST_URL_PREFIX.match(evidence.value)
            if PUBLIC_URL_VARIABLE.fullmatch(name) and not draft.has_env(name)
            else None
        )
        if localhost and (localhost[1] is None or int(localhost[1]) in own_ports):
            found.setdefault(name, f"http://localhost:{draft.port}{evidence.value[localhost.end() :]}")
    return found
