"""The `analyze` command, for an application, a remote repository or a local directory."""

import asyncio
import tempfile
from pathlib import Path
from typing import Annotated

import typer

from iarnet.analysis.json_output import analysis_to_json
from iarnet.analysis.service.response_parser import parse_analysis
from iarnet.cli.arguments import CredentialOption, RefOption, SubdirOption, is_app_name
from iarnet.cli.checkout import is_bare_repository
from iarnet.cli.directory_files import open_directory_tree
from iarnet.cli.progress import follow_run
from iarnet.cli.session import CliSession, get_session
from iarnet.cli.variables import (
    ComposeFileOption,
    EnvFileOption,
    EnvOption,
    SecretEnvFileOption,
    VariableFields,
    parse_variable_options,
)
from iarnet.errors import InvalidInput, NodeUnreachable, NotFound
from iarnet.models.analysis import Analysis, format_location
from iarnet.models.component import Component
from iarnet.models.quantity import format_milli_units, format_size
from iarnet.models.source import GitSource
from iarnet.models.variables import create_placeholder_references, with_compose_files
from iarnet.sources.base import SourceTree

_ExplainOption = Annotated[bool, typer.Option("--explain", help="Show the evidence for each detected fact.")]


def analyze(
    ctx: typer.Context,
    target: Annotated[
        str,
        typer.Argument(
            metavar="APP|PATH|URL",
            help="Application name, local path (./shop) or repository URL.",
            show_default=False,
        ),
    ],
    explain: _ExplainOption = False,
    ref: RefOption = "",
    subdir: SubdirOption = "",
    credential: CredentialOption = None,
    env: EnvOption = None,
    env_files: EnvFileOption = None,
    secret_env_files: SecretEnvFileOption = None,
    compose_files: ComposeFileOption = None,
) -> None:
    """Detect the components of an application or repository.

    Shows how each component is built and what it depends on. Analyzing a local path does not need a node.
    """
    session = get_session(ctx)
    directory = (session.cwd / Path(target).expanduser()).resolve()
    variables = parse_variable_options(session, env, env_files, secret_env_files, compose_files)
    if is_app_name(target):
        found = _analyze_app(session, target, variables)
    elif directory.is_dir():
        found = asyncio.run(_analyze_directory(session, directory, variables, ref=ref, subdir=subdir))
    else:
        found = _analyze_repository(
            session, GitSource(url=target, ref=ref, subdir=subdir, credential=credential), variables
        )
    if session.output.json:
        return session.output.print_json(analysis_to_json(found))
    return _print_analysis(session, found, explain)


def _analyze_app(session: CliSession, app: str, variables: VariableFields) -> Analysis:
    try:
        result = follow_run(session, session.client.post("apps", app, "analyze", body=variables)).end["result"]
        digest = result["variables_digest"] if result and "variables_digest" in result else None
        return parse_analysis(session.client.get("apps", app, "analysis", variables_digest=digest), extra="ignore")
    except NotFound as error:
        if (session.cwd / app).is_dir():
            hint = f"To analyze the local directory, use ./{app}."
            raise NotFound(error.message, where=error.where, hint=hint) from error
        raise


def _analyze_repository(session: CliSession, git: GitSource, variables: VariableFields) -> Analysis:
    """Analyze on the node, which has the Git policy and credentials, or locally if no node is configured."""
    try:
        node = session.client
    except NodeUnreachable:
        if git.credential:
            raise
        session.output.print_note("No node is running; fetching and analyzing locally.")
        return asyncio.run(_fetch_and_analyze(session, git, variables, allow_file=False))
    return parse_analysis(node.post("analyses", body=git.model_dump() | variables), extra="ignore")


async def _analyze_directory(
    session: CliSession, directory: Path, variables: VariableFields, *, ref: str, subdir: str
) -> Analysis:
    if not (ref or is_bare_repository(directory)):
        return _run_analyzer(open_directory_tree((directory / subdir).resolve(), session.environ), variables)
    top = next((p for p in (directory, *directory.parents) if (p / ".git").exists() or is_bare_repository(p)), None)
    if top is None:
        raise InvalidInput("The directory is not in a Git repository.", where="--ref", hint="Omit --ref.")
    inside = (directory / subdir).resolve().relative_to(top).as_posix()
    source = GitSource(url=f"file://{top}", ref=ref, subdir="" if inside == "." else inside)
    return await _fetch_and_analyze(session, source, variables, allow_file=True)


async def _fetch_and_analyze(
    session: CliSession, git: GitSource, variables: VariableFields, *, allow_file: bool
) -> Analysis:
    # Imported lazily: GitPython is slow to load.
    from iarnet.sources.git import GitFetchLimits, GitSourceStore

    rules = session.settings.git
    with tempfile.TemporaryDirectory(prefix="iarnet-") as directory:
        sources = GitSourceStore(
            Path(directory),
            allow_file=allow_file or rules.allow_file,
            allow_http=rules.allow_http,
            allow_private_hosts=rules.allow_private_hosts,
            limits=GitFetchLimits(rules.max_bytes, rules.max_files, rules.timeout_s),
            ca_bundle=rules.ca_bundle,
            proxy=rules.proxy or None,
            git=rules.binary,
        )
        source = await sources.fetch("analysis", git, await sources.resolve(git))
        tree: SourceTree = await sources.tree("analysis", source.tree)
        return _run_analyzer(tree.subtree(git.subdir) if git.subdir else tree, variables)


def _run_analyzer(tree: SourceTree, variables: VariableFields) -> Analysis:
    from iarnet.analysis.ecosystems.detector_registry import ECOSYSTEMS
    from iarnet.analysis.engine import analyze as analyze_tree

    # Optional key: the user may have passed no secrets.
    secret = variables.get("secret_env", {})
    references = create_placeholder_references(name for name, value in secret.items() if value)
    # Optional key: the user may have passed no variables.
    values = variables.get("env", {}) | dict.fromkeys(secret, "") | references
    # Optional key: the user may have named no Compose files.
    return analyze_tree(tree, ECOSYSTEMS, variables=with_compose_files(values, variables.get("compose_files", ())))


def _print_analysis(session: CliSession, found: Analysis, explain: bool) -> None:
    rows = [
        (
            c.name,
            c.kind,
            " ".join(filter(None, (c.language, c.framework))),
            _format_source(c),
            _format_ports(c),
            _format_dependencies(found, c.name),
            _format_resources(c),
        )
        for c in found.components
    ]
    if rows:
        session.output.print_table(
            ("component", "kind", "language", "source", "ports", "depends on", "resources"), rows
        )
        if any(port.publish != "no" for c in found.components for port in c.ports):
            session.output.print_text("* published on the host", style="dim")
    else:
        session.output.print_text("No components found.")
    for warning in found.warnings:
        location = f" ({format_location(warning.file, warning.line)})" if warning.file else ""
        session.output.print_text(
            f"{warning.severity}: {warning.message}{location}  [{warning.code}]", style="yellow"
        )
    if explain:
        session.output.print_text("")
        facts = [(e.fact, e.value, e.location, f"{e.confidence:.2f}", e.detector) for e in found.evidence]
        session.output.print_table(("fact", "value", "location", "confidence", "detector"), facts)


def _format_source(component: Component) -> str:
    if component.image:
        return str(component.image)
    build = component.build
    return f"{build.dockerfile}" if build and build.dockerfile else f"{component.root} (generated)"


def _format_ports(component: Component) -> str:
    return ", ".join(f"{p.port}/{p.protocol}" + ("*" if p.publish != "no" else "") for p in component.ports)


def _format_dependencies(found: Analysis, name: str) -> str:
    return ", ".join(f"{e.to} ({e.condition})" for e in found.edges if e.from_ == name)


def _format_resources(component: Component) -> str:
    return (
        f"{format_milli_units(component.resources.cpu_millis)} cores, {format_size(component.resources.memory_bytes)}"
    )
