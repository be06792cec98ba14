"""The first `iarnet.yaml` of a repository. Committing it unchanged does not change what is deployed."""

from contextlib import suppress
from textwrap import indent

from iarnet.analysis.component_names import to_component_name
from iarnet.analysis.engine import DECLARATION_READERS, analyze
from iarnet.analysis.export_comparison import compare_export
from iarnet.analysis.overlay_source_tree import OverlaySourceTree
from iarnet.analysis.yaml_export import export_iarnet_yaml
from iarnet.errors import InvalidComponent, NothingToRun
from iarnet.models.analysis import Analysis
from iarnet.models.app import AppOverrides
from iarnet.sources.base import SourceTree

_COMPONENT_EXAMPLE = """\
components:
  web:
    image: nginx:stable
    ports: 80
"""
_EXAMPLES = """\
resources:
  {name}-db: {{type: postgres}}
bindings:
  - resource: {name}-db

domains:
  - {{host: {name}.example.org, component: {web}, certificate: acme}}

backup_schedule: {{every_hours: 24, at: "02:00"}}

autoscalers:
  {web}: {{min_replicas: 1, max_replicas: 4, cpu_percent: 70}}

alert_rules:
  {name}-slow:
    condition: {{type: threshold, metric: p95_s, above: 1, for_s: 300}}

push: {{webhook: false, poll_interval_s: 60}}
previews: {{branches: ["feature/*"]}}
"""


def render_starter_file(tree: SourceTree, name: str) -> tuple[str, list[str]]:
    """Return the text for the application `name`, and its components' names. Raises `InvalidComponent`."""
    try:
        analysis = analyze(tree)
    except NothingToRun:
        analysis = Analysis(tree=tree.hash)
    published = (c.name for c in analysis.components if any(port.publish != "no" for port in c.ports))
    examples = _EXAMPLES.format(name=to_component_name(name[:30]), web=next(published, "web"))
    is_detected = analysis.components or analysis.compose_variables.missing
    components = _render_components(tree, analysis) if is_detected else indent(_COMPONENT_EXAMPLE, "# ")
    text = f"version: 1\n\n{components}\n## Uncomment what the application needs.\n\n{indent(examples, '# ')}"
    return text, [each.name for each in analysis.components]


def _render_components(tree: SourceTree, analysis: Analysis) -> str:
    """Write the components out, unless another file declares them or they would differ."""
    declarations = {reader.name for reader in DECLARATION_READERS if reader.describes_whole_app}
    # A working tree's env files may hold secrets, which must not be copied into a file that is committed.
    is_elsewhere = any(each.detector in declarations or ".env" in each.file for each in analysis.evidence)
    content, notes = export_iarnet_yaml(analysis, AppOverrides())
    with suppress(InvalidComponent, NothingToRun):
        if not (is_elsewhere or notes):
            exported = analyze(OverlaySourceTree(tree, {"iarnet.yaml": content}))
            if not compare_export(analysis, exported, AppOverrides()):
                return content
    return "## The components are detected from the repository's other files.\n"
