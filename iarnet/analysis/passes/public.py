"""Programs that make links with their own address, and take it from a setting that nobody has given. Where the code
has that of its author's machine for it, a deployment says the one that people have (`planning/addresses.py`)."""

from iarnet.analysis.defaults import SERVING
from iarnet.analysis.dockerfiles.changes import started_after
from iarnet.analysis.draft import Draft, Findings
from iarnet.models.component import IN_BROWSER
from iarnet.planning.public_urls import AT_HOME, TOLD


def say_address(findings: Findings) -> None:
    for draft in findings.drafts:
        if draft.kind in SERVING and draft.port:
            for name, value in _usual(draft).items():
                draft.set(name, value)


def say_it_to_visitors(findings: Findings) -> None:
    """Next.js writes such a setting into the scripts of its pages when these are built. That is before anybody knows
    the address, so the scripts get it when the program starts. What its server calls stays within the container."""
    for draft in findings.drafts:
        if draft.facts.get("framework") == "next" and draft.user:
            for name, variable in sorted(draft.env.items()):
                if name.startswith(IN_BROWSER) and TOLD.fullmatch(name) and AT_HOME.fullmatch(variable.value or ""):
                    edit = f'xargs -r sed -i "s#{variable.value}#${name}#g"'
                    step = f"grep -rlsF {variable.value} .next/static | {edit}"
                    draft.write(started_after(draft.recipe, step))


def _usual(draft: Draft) -> dict[str, str]:
    """By name. A port of somebody else's means another program, which is looked for by other means."""
    own = {number for port in draft.facts["ports"] for number in (port.port, port.host_port)}
    found: dict[str, str] = {}
    for evidence in draft.evidence:
        name = evidence.fact.removeprefix(f"{draft.name}.env.")
        at_home = AT_HOME.match(evidence.value) if TOLD.fullmatch(name) and not draft.has(name) else None
        if at_home and (at_home[1] is None or int(at_home[1]) in own):
            found.setdefault(name, f"http://localhost:{draft.port}{evidence.value[at_home.end() :]}")
    return found
