"""Detector for static sites: plain HTML files, or the output of a static site generator."""

import re
from posixpath import dirname

from iarnet.analysis.base import ProjectProfile, RepoFiles
from iarnet.analysis.component_names import is_generic_source_dir
from iarnet.analysis.dockerfiles.static_site import NGINX_COMMAND, NGINX_PORT, NginxSite, generate_static_dockerfile
from iarnet.analysis.ecosystems.default_resources import estimate_resources
from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.analysis.ecosystems.manifests import find_line_number, join_path
from iarnet.analysis.ecosystems.scan_results import make_ports
from iarnet.analysis.ecosystems.site_generators import detect_site_generator
from iarnet.models.component import HealthCheck

_DOCUMENT_ROOTS = (".", "public", "site", "www", "html", "htdocs")


class StaticSiteDetector:
    """Detects static sites."""

    name = "static"

    def detect(self, files: RepoFiles, root: str, start: str | None = None) -> ProjectProfile | None:
        """Return the profile of the site in `root`; None if there is none or a start command is declared."""
        if start:
            return None
        if site := detect_site_generator(files, root):
            return _site_profile(files, root, site.framework, site.dockerfile, site.file, site.evidence_key)
        return _detect_plain_html(files, root)


_UNBUNDLED_SCRIPT = re.compile(r"src=[\"']?\.?/?[\w./-]{1,100}\.(?:tsx?|jsx|vue)\b|src=[\"']/src/")
"""A script tag that loads source code which a bundler must compile first."""


def _detect_plain_html(files: RepoFiles, root: str) -> ProjectProfile | None:
    directory = next(
        (
            f
            for f in _DOCUMENT_ROOTS
            if files.exists(join_path(root, "index.html" if f == "." else f"{f}/index.html"))
        ),
        None,
    )
    parent = dirname(root)
    if directory is None or (is_generic_source_dir(root) and files.exists(join_path(parent, "package.json"))):
        return None  # the input of a bundler
    if root != "." and files.exists(join_path(parent, "pubspec.yaml")):
        return None  # the input of a Flutter build
    page = "index.html" if directory == "." else f"{directory}/index.html"
    if _UNBUNDLED_SCRIPT.search(_read_text(files, root, page)[:100_000]):
        return None
    return _site_profile(files, root, None, generate_static_dockerfile(directory, NginxSite()), page, "<title")


def _site_profile(
    files: RepoFiles, root: str, framework: str | None, dockerfile: str, file: str, evidence_key: str
) -> ProjectProfile:
    evidence, path = EvidenceCollector(), join_path(root, file)
    line = find_line_number(files.text(path), evidence_key)
    evidence.add("language", "html", path, line)
    evidence.add("ports", NGINX_PORT, path, line, 0.9)
    if framework:
        evidence.add("framework", framework, path, line)
    return ProjectProfile(
        root=root,
        language="html",
        framework=framework,
        kind="static",
        start_command=NGINX_COMMAND,
        ports=make_ports(NGINX_PORT),
        health=HealthCheck(type="http", port=NGINX_PORT, startup_only=True),
        resources=estimate_resources("static"),
        generated_dockerfile=dockerfile,
        context=root,
        evidence=tuple(evidence.entries),
    )


def _read_text(files: RepoFiles, root: str, name: str) -> str:
    return files.text(join_path(root, name)) or ""
