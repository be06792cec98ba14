"""The analysis entry point: turns a source tree into components, edges and the evidence for each."""

from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress

from pydantic import ValidationError

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import DeclarationReader, EcosystemDetector, RepoFiles
from iarnet.analysis.component_defaults import apply_component_defaults, assign_default_ports
from iarnet.analysis.component_enrichment import enrich_components
from iarnet.analysis.declaration_merge import merge_declarations, select_readers
from iarnet.analysis.declarations.compose.reader import ComposeReader
from iarnet.analysis.declarations.dockerfile.reader import DockerfileReader
from iarnet.analysis.declarations.iarnet_yaml import IarnetYamlReader
from iarnet.analysis.declarations.kamal import KamalReader
from iarnet.analysis.declarations.kubernetes.reader import KubernetesReader
from iarnet.analysis.declarations.paas_configs import PaasConfigReader
from iarnet.analysis.declarations.platform_metadata import PlatformMetadataReader
from iarnet.analysis.declarations.procfile import ProcfileReader
from iarnet.analysis.declarations.render_blueprint import RenderBlueprintReader
from iarnet.analysis.dependency_edges import infer_dependency_edges
from iarnet.analysis.ecosystems.detector_registry import ECOSYSTEMS
from iarnet.analysis.entry_choice import apply_chosen_commands, describe_candidates, warn_about_other_entry_points
from iarnet.analysis.env_examples import fill_env_from_examples
from iarnet.analysis.generated_secrets import generate_secret_keys
from iarnet.analysis.kafka_listeners import rewrite_kafka_listeners
from iarnet.analysis.omissions import resolve_omissions
from iarnet.analysis.passes.bind_address import bind_all_interfaces, bind_development_servers
from iarnet.analysis.passes.browser_api_env import publish_browser_api_ports
from iarnet.analysis.passes.case_insensitive_paths import symlink_case_mismatched_paths
from iarnet.analysis.passes.database_per_component import create_database_per_component
from iarnet.analysis.passes.dev_containers import drop_dev_containers
from iarnet.analysis.passes.discarded_data import warn_about_discarded_data
from iarnet.analysis.passes.django_files import serve_django_files
from iarnet.analysis.passes.documented_volumes import add_documented_volumes
from iarnet.analysis.passes.dotenv import add_dotenv_file, record_dotenv_variables
from iarnet.analysis.passes.frontend_api_proxy import add_api_proxies
from iarnet.analysis.passes.frontend_api_urls import proxy_localhost_api_calls
from iarnet.analysis.passes.gitignored_data_dirs import persist_gitignored_dirs
from iarnet.analysis.passes.hardcoded_db_credentials import adopt_hardcoded_credentials
from iarnet.analysis.passes.https_redirect import disable_https_redirect
from iarnet.analysis.passes.images_from_source import build_images_from_source
from iarnet.analysis.passes.localhost_db_env import rewrite_localhost_db_env
from iarnet.analysis.passes.localhost_service_urls import rewrite_localhost_urls
from iarnet.analysis.passes.missing_php_includes import warn_about_missing_php_includes
from iarnet.analysis.passes.mongodb_auth import configure_mongodb_auth
from iarnet.analysis.passes.nginx_proxy import add_nginx_proxies
from iarnet.analysis.passes.outside_files import add_outside_files
from iarnet.analysis.passes.platform_schedules import add_platform_schedules
from iarnet.analysis.passes.public_settings import review_public_settings
from iarnet.analysis.passes.public_url_env import rewrite_nextjs_public_urls, set_public_url_env
from iarnet.analysis.passes.release_phase import add_release_phases
from iarnet.analysis.passes.sample_configs import copy_sample_configs
from iarnet.analysis.passes.setup_env_warnings import warn_about_admin_and_url_env
from iarnet.analysis.passes.spring_cloud import configure_spring_cloud_clients
from iarnet.analysis.passes.sql_init_scripts import add_sql_init_scripts
from iarnet.analysis.passes.sqlite_volumes import persist_sqlite_files
from iarnet.analysis.passes.token_setting_defaults import set_auth_token_defaults
from iarnet.analysis.passes.traefik import use_traefik_file_provider, write_traefik_routes
from iarnet.analysis.passes.trusted_proxy import trust_forwarded_headers
from iarnet.analysis.passes.upload_volumes import persist_upload_dirs
from iarnet.analysis.passes.volume_ownership import chown_dockerfile_volumes, chown_generated_image_volumes
from iarnet.analysis.passes.worker_volumes import share_volumes_with_workers
from iarnet.analysis.project_discovery import ProjectDetector, discover_projects
from iarnet.analysis.repo_files import CachedRepoFiles
from iarnet.analysis.service_wiring import add_required_services, fill_database_credentials, inject_connection_env
from iarnet.errors import InvalidComponent, NothingToRun
from iarnet.models.analysis import Analysis, AnalysisWarning
from iarnet.models.component import Component
from iarnet.models.variables import COMMAND_PREFIX
from iarnet.planning.source_rewrites import apply_rewrite_setting, replace_rewrite_warnings
from iarnet.sources.base import SourceTree

DECLARATION_READERS: tuple[DeclarationReader, ...] = (
    IarnetYamlReader(), ComposeReader(), RenderBlueprintReader(), PaasConfigReader(), KamalReader(),
    ProcfileReader(), KubernetesReader(), PlatformMetadataReader(), DockerfileReader()
)  # fmt: skip
MAX_COMPONENTS = 200
MAX_EVIDENCE = 5_000
MAX_WARNINGS = 500

PASSES: tuple[Callable[[RepoFiles, AppDraft], None], ...] = (
    # Backing services and edges.
    write_traefik_routes,
    record_dotenv_variables,  # Before the passes that look at which variables the code reads.
    rewrite_localhost_db_env,  # Before services are added: a remaining localhost value implies a missing database.
    add_required_services,  # Before the passes that configure backing services or connect to them.
    fill_database_credentials,
    rewrite_kafka_listeners,  # Before connections are resolved: clients use the advertised port.
    adopt_hardcoded_credentials,  # Replaces the generated credentials, so it follows the passes that set them.
    add_sql_init_scripts,
    proxy_localhost_api_calls,  # Before infer_dependency_edges, which refines the edges that this adds.
    infer_dependency_edges,  # The next three passes follow these edges.
    create_database_per_component,  # Chooses the database names that inject_connection_env uses.
    configure_mongodb_auth,  # Changes the credentials and URLs that inject_connection_env uses.
    # Environment variables. The first value wins, so specific sources come before generic defaults.
    inject_connection_env,
    rewrite_localhost_urls,  # Skips lines that mention a variable that is already set.
    add_api_proxies,  # Applies the configuration from proxy_localhost_api_calls.
    generate_secret_keys,
    fill_env_from_examples,
    set_auth_token_defaults,
    review_public_settings,  # After the values from examples, which may turn debug mode on.
    bind_development_servers,  # Reads the repository's Dockerfile, which later passes may inline.
    # Setup steps and persistent data.
    add_release_phases,  # Before the passes that inline the repository's Dockerfile.
    persist_sqlite_files,  # Skips components that have a volume, so it precedes the passes that add one.
    persist_upload_dirs,
    persist_gitignored_dirs,
    chown_generated_image_volumes,  # Skips the directories that the passes above create.
    copy_sample_configs,  # After the data directories are created, since it may copy into one.
    add_documented_volumes,  # A fallback for components that still have no volume.
    share_volumes_with_workers,  # After every pass that adds a volume.
    # Running in a container behind the gateway.
    disable_https_redirect,
    trust_forwarded_headers,
    set_public_url_env,
    rewrite_nextjs_public_urls,  # Needs the values from set_public_url_env.
    add_dotenv_file,
    bind_all_interfaces,
    serve_django_files,
    symlink_case_mismatched_paths,
    add_outside_files,  # After every pass that adds a volume.
    chown_dockerfile_volumes,  # Inlines the repository's Dockerfile, which earlier passes would take as generated.
    # Warnings, then whatever is still unset.
    warn_about_other_entry_points,
    warn_about_missing_php_includes,
    warn_about_admin_and_url_env,  # Reports only variables that no earlier pass has set.
    warn_about_discarded_data,
    configure_spring_cloud_clients,
    publish_browser_api_ports,  # Marks the ports that apply_component_defaults publishes.
    add_platform_schedules,  # After every pass that adds a volume or a port, which it may remove.
    apply_component_defaults,  # Last: health checks, resources and publishing depend on the final commands and edges.
)
"""The passes that refine the detected components, in order. Each modifies the draft in place."""


def analyze(
    tree: SourceTree,
    ecosystems: Sequence[EcosystemDetector] = ECOSYSTEMS,
    readers: Sequence[DeclarationReader] = DECLARATION_READERS,
    *,
    variables: Mapping[str, str] | None = None,
) -> Analysis:
    """Analyze a source tree without running any of its code. The same input always gives the same result.

    Args:
        tree: The repository's files.
        ecosystems: Project detectors, highest priority first.
        readers: Declaration readers, highest priority first.
        variables: The application variables, with references in place of secret values, and the `command`
            overrides (see `get_analysis_variables`).

    Raises:
        InvalidComponent: A declaration is invalid. The error includes the file and line.
        NothingToRun: No component was found.
    """
    plain = dict(variables or {})
    commands = {k.removeprefix(COMMAND_PREFIX): plain.pop(k) for k in list(plain) if k.startswith(COMMAND_PREFIX)}
    files = CachedRepoFiles(tree, variables=plain)
    app = merge_declarations(files, select_readers(files, readers))
    declared = AppDraft(warnings=[*app.warnings], compose_variables=app.compose_variables)
    missing = declared.compose_variables.missing
    # A missing variable can make a declaration invalid. Then only the cause is reported.
    with suppress(*((InvalidComponent,) if missing else ())):
        if app.drafts or not missing:
            _detect_components(files, app, ecosystems, readers, commands)
            for run_pass in PASSES:
                run_pass(files, app)
            return _build_analysis(tree.hash, files, app)
    return _build_analysis(tree.hash, files, declared)


def _detect_components(
    files: CachedRepoFiles,
    app: AppDraft,
    ecosystems: Sequence[EcosystemDetector],
    readers: Sequence[DeclarationReader],
    commands: Mapping[str, str],
) -> None:
    """Complete the declared components, and find the others in the source code."""
    drop_dev_containers(app)
    detect_project = ProjectDetector(files, ecosystems)
    build_images_from_source(files, detect_project, app)
    if not app.declared_by:
        discover_projects(files, detect_project, select_readers(files, readers), app)
    apply_chosen_commands(files, detect_project, app, commands)
    if app.drafts:  # Otherwise the refusal comes after the omissions, so that it can list them.
        _check_component_count(files, app, ecosystems, readers)
    use_traefik_file_provider(files, app)
    enrich_components(files, detect_project, app, list(app.drafts))
    resolve_omissions(files, detect_project, readers, app)
    _check_component_count(files, app, ecosystems, readers)
    add_nginx_proxies(files, app)
    assign_default_ports(files, app)


def _check_component_count(
    files: RepoFiles, app: AppDraft, ecosystems: Sequence[EcosystemDetector], readers: Sequence[DeclarationReader]
) -> None:
    if not app.drafts:
        detectors = ", ".join([*(s.name for s in readers), *(e.name for e in ecosystems)])
        skipped = " ".join(f"{warning.file}: {warning.message}" for warning in app.warnings)
        considered, choice = describe_candidates(files)
        raise NothingToRun(
            f"No components were found in this repository.{considered}" + (f" Skipped: {skipped}" if skipped else ""),
            hint=f"{choice}Add a Dockerfile, or an iarnet.yaml that declares the components. "
            f"Detectors tried: {detectors}.",
        )
    if len(app.drafts) > MAX_COMPONENTS:
        raise InvalidComponent(
            f"Found {len(app.drafts)} components; the limit per application is {MAX_COMPONENTS}.",
            hint="Select a subdirectory of the repository (`subdir`), or declare the components in iarnet.yaml.",
        )


def _build_analysis(tree: str, files: CachedRepoFiles, app: AppDraft) -> Analysis:
    components = tuple(_drop_privileged_capabilities(_validate_component(draft), draft) for draft in app.drafts)
    warnings = [*app.warnings, *(w for draft in app.drafts for w in draft.warnings)]
    if files.exhausted:
        warnings.append(
            AnalysisWarning(
                code="read-limit-reached",
                message="The repository exceeds the read limit. Some files were not analyzed.",
            )
        )
    return Analysis(
        tree=tree,
        components=components,
        edges=tuple(sorted(app.edges, key=lambda edge: (edge.from_, edge.to))),
        evidence=(*(e for draft in app.drafts for e in draft.evidence), *app.evidence)[:MAX_EVIDENCE],
        warnings=replace_rewrite_warnings(tuple(dict.fromkeys(warnings))[:MAX_WARNINGS], components),
        compose_variables=app.compose_variables,
    )


def _validate_component(draft: ComponentDraft) -> Component:
    try:
        return apply_rewrite_setting(draft.to_component())
    except ValidationError as error:
        first = error.errors()[0]
        field = ".".join(str(part) for part in first["loc"])
        raise InvalidComponent(
            f"{draft.name}.{field}: {first['msg']}",
            where=next((e.location for e in draft.evidence), draft.root or draft.name),
            component=draft.name,
        ) from error


def _drop_privileged_capabilities(component: Component, draft: ComponentDraft) -> Component:
    """Remove privileged capabilities, which only the user can grant, and warn about them."""
    if not component.privileged_capabilities:
        return component
    requested = " ".join(component.capabilities)
    draft.warn(
        "capability-blocked",
        f"{draft.name} requests privileged capabilities ({', '.join(component.privileged_capabilities)}). "
        f'To grant them, pass --set {draft.name}.capabilities="{requested}"',
    )
    unprivileged = tuple(name for name in component.capabilities if name not in component.privileged_capabilities)
    return component.model_copy(update={"capabilities": unprivileged})
