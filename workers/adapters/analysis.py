"""Factories of the Git source store, the downloader and the built-in or external analyzer."""

from collections.abc import Mapping
from functools import partial
from pathlib import Path

from iarnet.analysis.service.base import Analyzer, ManifestAnalyzer
from iarnet.analysis.service.local import BuiltInAnalyzer
from iarnet.analysis.service.one_off_analyzer import OneOffAnalyzer
from iarnet.analysis.service.temp_dirs import TempDirectories
from iarnet.apps.environments.preview_credentials import find_credential_limit
from iarnet.config.settings import Settings
from iarnet.models.analysis import Analysis
from iarnet.runtime.ssrf_guard import HostAllowlist
from iarnet.secrets.base import SecretStore
from iarnet.sources.base import SourceStore, SourceTree
from iarnet.sources.downloads import SourceDownloader
from iarnet.sources.git import GitFetchLimits, GitSourceStore
from iarnet.store.base import Store


def create_source_store(
    settings: Settings, secrets: SecretStore, directory: Path, store: Store | None = None
) -> GitSourceStore:
    """Create a Git source store in `directory`, with the configured limits. `store` knows its applications."""
    git = settings.git
    return GitSourceStore(
        directory,
        allow_file=git.allow_file,
        allow_http=git.allow_http,
        allow_private_hosts=git.allow_private_hosts,
        protected_directories=(settings.data_dir, settings.workspace_dir),
        limits=GitFetchLimits(git.max_bytes, git.max_files, git.timeout_s),
        secrets=secrets,
        recall=store.revisions.find_source_by_tree if store else None,
        uploads=store.uploads if store else None,
        find_limit=partial(find_credential_limit, store) if store else None,
        ca_bundle=git.ca_bundle,
        proxy=git.proxy or None,
        git=git.binary,
    )


def create_downloader(settings: Settings) -> SourceDownloader:
    """Create the downloader of remote `ADD` sources, with the limits of Git and the hosts allowed for builds."""
    git, allowlist = settings.git, HostAllowlist(settings.builds.allowed_hosts)
    create_store = partial(
        GitSourceStore,
        allow_http=git.allow_http,
        allowlist=allowlist,
        limits=GitFetchLimits(git.max_bytes, git.max_files, git.timeout_s),
        ca_bundle=git.ca_bundle,
        proxy=git.proxy or None,
        git=git.binary,
    )
    return SourceDownloader(
        create_store,
        allowlist,
        allow_http=git.allow_http,
        max_bytes=git.max_bytes,
        timeout_s=git.timeout_s,
        ca_bundle=git.ca_bundle,
        proxy=git.proxy or None,
    )


def create_analyzer(settings: Settings, sources: SourceStore) -> Analyzer:
    """Create the built-in analyzer, or the configured external one with the built-in one as its fallback."""
    built_in, external = BuiltInAnalyzer(sources, run_builtin_analysis), settings.analysis
    if not external.address:
        return built_in
    # Imported lazily: few nodes use an external analyzer.
    from iarnet.analysis.service.grpc_client import ExternalAnalyzer

    return ExternalAnalyzer(
        address=external.address,
        timeout_s=external.timeout_s,
        sources=sources,
        temp_dirs=_create_temp_dirs(settings),
        fallback=built_in,
        token_file=external.token_file,
        tls=external.tls.enabled,
        ca_file=external.tls.ca_file,
    )


def create_manifest_analyzer(settings: Settings, sources: SourceStore) -> ManifestAnalyzer | None:
    """Create the analyzer of exported files, or return None if an external analyzer could disagree with it."""
    return None if settings.analysis.address else BuiltInAnalyzer(sources, run_builtin_analysis).analyze_with_manifest


def create_one_off_analyzer(settings: Settings, secrets: SecretStore) -> OneOffAnalyzer:
    """Create the service that analyzes a repository without importing it."""
    return OneOffAnalyzer(
        _create_temp_dirs(settings),
        partial(create_source_store, settings, secrets),
        partial(create_analyzer, settings),
    )


def run_builtin_analysis(tree: SourceTree, *, variables: Mapping[str, str] | None = None) -> Analysis:
    """Run the built-in analysis on a source tree."""
    # Imported lazily: the language detectors are not needed to resume work after a restart.
    from iarnet.analysis.ecosystems.detector_registry import ECOSYSTEMS
    from iarnet.analysis.engine import analyze

    return analyze(tree, ecosystems=ECOSYSTEMS, variables=variables)


def _create_temp_dirs(settings: Settings) -> TempDirectories:
    return TempDirectories(settings.workspace_dir / "analyses")
