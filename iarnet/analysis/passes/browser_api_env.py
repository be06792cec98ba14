"""Programs that make pages whose code calls another component from the browser (`NEXT_PUBLIC_API_URL`). Its public
address is not known yet; on the machine where they run, both are where developers have them."""

from iarnet.analysis.base import Clue, Files
from iarnet.analysis.draft import Draft, Findings
from iarnet.analysis.edges import in_browser, pointers
from iarnet.analysis.samples import beside


def visit(files: Files, findings: Findings) -> None:
    """Both ask for their own ports there, and the build is told the address that developers use."""
    for source in [draft for draft in findings.drafts if draft.kind == "web"]:
        for pointer in pointers(source, findings):
            target = findings.get(pointer.target)
            if target and target.port and in_browser(pointer.name) and not _is_told(source, pointer.name):
                path, given = beside(files, source)
                address = f"{'ws' if _LIVE & set(pointer.name.split('_')) else 'http'}://localhost:{target.port}"
                known = given.get(pointer.name, "")
                source.set(pointer.name, known if known.startswith(address) else address)
                source.witness(
                    Clue(f"env.{pointer.name}", address, path or source.root or ".", confidence=0.6), "visiting"
                )
                source.facts["visited"] = target.facts["visited"] = True


_LIVE = {"WS", "SOCKET", "WEBSOCKET"}


def _is_told(source: Draft, name: str) -> bool:
    """Also by a default in its code."""
    defaults = (e.value for e in source.evidence if e.fact == f"{source.name}.env.{name}")
    return source.has(name) or any("://" in value for value in defaults)
