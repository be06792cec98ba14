"""`analyze`: from a tree of files to components, edges and the reasons for each."""

from collections.abc import Sequence

from pydantic import ValidationError

from iarnet.analysis import samples
from iarnet.analysis.base import Ecosystem, StructureDetector
from iarnet.analysis.complete import complete
from iarnet.analysis.declarations.compose.reader import Compose
from iarnet.analysis.declarations.dockerfile import Dockerfile
from iarnet.analysis.declarations.hints import Hints
from iarnet.analysis.declarations.iarnet_yaml import IarnetYaml
from iarnet.analysis.declarations.kamal import Kamal
from iarnet.analysis.declarations.kubernetes.reader import Kubernetes
from iarnet.analysis.declarations.platforms import Platforms
from iarnet.analysis.declarations.procfile import Procfile
from iarnet.analysis.declarations.render import Render
from iarnet.analysis.declared import declared
from iarnet.analysis.defaults import apply_defaults, assume_ports
from iarnet.analysis.draft import Draft, Findings
from iarnet.analysis.ecosystems.catalog import ECOSYSTEMS
from iarnet.analysis.edges import connect
from iarnet.analysis.files import TreeFiles
from iarnet.analysis.kafka import advertise
from iarnet.analysis.keys import make_keys
from iarnet.analysis.passes import browser_api_env, dotenv, missing_configs, spring_cloud, sqlite, tokens, traefik
from iarnet.analysis.passes.bind_address import open_up
from iarnet.analysis.passes.case_insensitive_paths import spell
from iarnet.analysis.passes.db_migrations import make_tables
from iarnet.analysis.passes.dev_containers import leave_out
from iarnet.analysis.passes.force_https import answer_plainly
from iarnet.analysis.passes.forwarding import forward
from iarnet.analysis.passes.frontend_api_urls import lead
from iarnet.analysis.passes.gitignored_data_dirs import keep_ignored
from iarnet.analysis.passes.hardcoded_db_credentials import log_in
from iarnet.analysis.passes.localhost_db_env import bring_home
from iarnet.analysis.passes.localhost_service_urls import find_neighbours
from iarnet.analysis.passes.mongodb_auth import suit
from iarnet.analysis.passes.mounted import keep_mounted
from iarnet.analysis.passes.own_databases import separate
from iarnet.analysis.passes.own_images import build_own
from iarnet.analysis.passes.proxying import add_proxies
from iarnet.analysis.passes.public import say_address, say_it_to_visitors
from iarnet.analysis.passes.sample_configs import copy_samples
from iarnet.analysis.passes.schemas import load
from iarnet.analysis.passes.setup_hints import ask
from iarnet.analysis.passes.sharing import share_folders
from iarnet.analysis.passes.trusted_proxy import trust_gateway
from iarnet.analysis.passes.uploads import keep_uploads
from iarnet.analysis.passes.volume_ownership import hand_over, hand_over_declared
from iarnet.analysis.roots import Recogniser, discover
from iarnet.analysis.settings import add_services, complete_credentials, inject
from iarnet.errors import InvalidComponent, NothingToRun
from iarnet.models.analysis import Analysis, Warning
from iarnet.models.component import Component
from iarnet.sources.base import Tree

STRUCTURES: tuple[StructureDetector, ...] = (
    IarnetYaml(), Compose(), Render(), Platforms(), Kamal(), Procfile(), Kubernetes(), Hints(), Dockerfile()
)  # fmt: skip
MAX_COMPONENTS = 200
MAX_EVIDENCE = 5_000
MAX_WARNINGS = 500


def analyze(
    tree: Tree,
    ecosystems: Sequence[Ecosystem] = ECOSYSTEMS,
    structures: Sequence[StructureDetector] = STRUCTURES,
) -> Analysis:
    """Read-only and deterministic: the same tree gives the same analysis. Nothing of the repository is run.

    `structures` and `ecosystems` come strongest first. Raises `InvalidComponent` (with file and line) for a
    declaration that is broken, `NothingToRun` when there is no component.
    """
    files = TreeFiles(tree)
    findings = _what_runs(files, ecosystems, structures)
    _what_it_needs(files, findings)
    _what_comes_before(files, findings)
    spring_cloud.find_each_other(findings)
    browser_api_env.visit(files, findings)
    apply_defaults(findings)
    return _analysis(tree.hash, files, findings)


def _what_runs(
    files: TreeFiles, ecosystems: Sequence[Ecosystem], structures: Sequence[StructureDetector]
) -> Findings:
    """Components, as they are declared and as their code shows."""
    findings = declared(files, structures)
    leave_out(findings)
    recognise = Recogniser(files, ecosystems)
    build_own(files, recognise, findings)
    if not findings.whole:
        discover(files, recognise, structures, findings)
    _refuse_extremes(findings, ecosystems, structures)
    traefik.prepare(files, findings)
    complete(files, recognise, findings)
    add_proxies(files, findings)
    assume_ports(files, findings)
    return findings


def _what_it_needs(files: TreeFiles, findings: Findings) -> None:
    """Services, edges, and the settings that say where they are."""
    traefik.route(findings)
    dotenv.note(files, findings)
    bring_home(findings)
    add_services(findings)
    complete_credentials(findings)
    advertise(findings)
    log_in(files, findings)
    load(files, findings)
    lead(files, findings)
    connect(files, findings)
    separate(files, findings)
    suit(files, findings)
    inject(files, findings)
    find_neighbours(files, findings)
    forward(files, findings)
    make_keys(files, findings)
    samples.fill(files, findings)
    tokens.settle(findings)


def _what_comes_before(files: TreeFiles, findings: Findings) -> None:
    """What people do by hand before a first start, and what is to outlive the next one."""
    make_tables(files, findings)
    hand_over_declared(findings)
    sqlite.keep(files, findings)
    keep_uploads(files, findings)
    keep_ignored(files, findings)
    copy_samples(files, findings)
    keep_mounted(files, findings)
    share_folders(findings)
    answer_plainly(files, findings)
    trust_gateway(findings)
    say_address(findings)
    say_it_to_visitors(findings)
    dotenv.lay(files, findings)
    open_up(files, findings)
    spell(files, findings)
    hand_over(files, findings)
    missing_configs.tell(files, findings)
    ask(files, findings)


def _refuse_extremes(
    findings: Findings, ecosystems: Sequence[Ecosystem], structures: Sequence[StructureDetector]
) -> None:
    if not findings.drafts:
        looked = ", ".join([*(s.name for s in structures), *(e.name for e in ecosystems)])
        passed_over = "; ".join(f"{warning.file}: {warning.message}" for warning in findings.warnings)
        raise NothingToRun(
            "no component was found in this repository" + (f" ({passed_over})" if passed_over else ""),
            hint=f"looked for: {looked}. Add a Dockerfile, or an iarnet.yaml that says what runs",
        )
    if len(findings.drafts) > MAX_COMPONENTS:
        raise InvalidComponent(
            f"{len(findings.drafts)} components; an app has at most {MAX_COMPONENTS}",
            hint="choose a folder of the repository (`subdir`), or declare the components in iarnet.yaml",
        )


def _analysis(tree: str, files: TreeFiles, findings: Findings) -> Analysis:
    components = tuple(_harmless(_component(draft), draft) for draft in findings.drafts)
    warnings = [*findings.warnings, *(w for draft in findings.drafts for w in draft.warnings)]
    if files.exhausted:
        warnings.append(Warning(code="bounded", message="the repository is so large that not all of it was read"))
    return Analysis(
        tree=tree,
        components=components,
        edges=tuple(sorted(findings.edges, key=lambda edge: (edge.from_, edge.to))),
        evidence=(*(e for draft in findings.drafts for e in draft.evidence), *findings.evidence)[:MAX_EVIDENCE],
        warnings=tuple(dict.fromkeys(warnings))[:MAX_WARNINGS],
    )


def _component(draft: Draft) -> Component:
    try:
        return draft.finish()
    except ValidationError as error:
        first = error.errors()[0]
        field = ".".join(str(part) for part in first["loc"])
        raise InvalidComponent(
            f"{draft.name}.{field}: {first['msg']}",
            where=next((e.place for e in draft.evidence), draft.root or draft.name),
            component=draft.name,
        ) from error


def _harmless(component: Component, draft: Draft) -> Component:
    """Without what a repository can't grant itself."""
    if not component.powers:
        return component
    asked = " ".join(component.capabilities)
    draft.warn(
        "capability-withheld",
        f"{draft.name} asks for {', '.join(component.powers)}, which only you can grant:"
        f' --set {draft.name}.capabilities="{asked}"',
    )
    kept = tuple(name for name in component.capabilities if name not in component.powers)
    return component.model_copy(update={"capabilities": kept})
