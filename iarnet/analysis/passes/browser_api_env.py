"""Server-rendered front ends whose browser code calls another component, as with `NEXT_PUBLIC_API_URL`.

The public URL is not known at analysis time, so both components get the localhost ports that they have in
development.
"""

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import FieldEvidence, RepoFiles
from iarnet.analysis.dependency_edges import find_env_references, is_browser_env
from iarnet.analysis.env_examples import read_env_example


def publish_browser_api_ports(files: RepoFiles, app: AppDraft) -> None:
    """Set each unset browser variable to its target's localhost URL, and publish both on their own ports."""
    for source in [draft for draft in app.drafts if draft.kind == "web"]:
        for reference in find_env_references(source, app):
            target = app.get(reference.target)
            if target and target.port and is_browser_env(reference.name) and not _has_url(source, reference.name):
                path, examples = read_env_example(files, source)
                address = f"{'ws' if _WEBSOCKET_WORDS & set(reference.name.split('_')) else 'http'}://localhost:{target.port}"
                example = examples.get(reference.name, "")
                source.set_default_env(reference.name, example if example.startswith(address) else address)
                source.add_evidence(
                    FieldEvidence(f"env.{reference.name}", address, path or source.root or ".", confidence=0.6),
                    "browser_api_env",
                )
                source.facts["publish_on_same_port"] = target.facts["publish_on_same_port"] = True


_WEBSOCKET_WORDS = {"WS", "SOCKET", "WEBSOCKET"}


def _has_url(source: ComponentDraft, name: str) -> bool:
    """Return whether the variable is set or has a default URL in the code."""
    defaults = (e.value for e in source.evidence if e.fact == f"{source.name}.env.{name}")
    return source.has_env(name) or any("://" in value for value in defaults)
