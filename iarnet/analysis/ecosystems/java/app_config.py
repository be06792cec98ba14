"""Scanning of Java application config files for environment variables, ports, bind addresses and directories."""

import re
from posixpath import basename, dirname

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems.manifests import find_regex_matches, join_path, line_number_at
from iarnet.analysis.ecosystems.scan_results import SocketListener, SourceScanResult

_PORT_KEYS = r"(?:server\.(?:http\.)?port|quarkus\.http\.port|micronaut\.server\.port)"
_PROPERTY_PORT = re.compile(rf"^[ \t]*{_PORT_KEYS}[ \t]*[=:][ \t]*([^\n]{{1,200}})", re.MULTILINE)
_YAML_PORT = re.compile(
    r"^(?:server|micronaut|quarkus|ktor):[^\n]*\n(?:[ \t][^\n]*\n){0,6}?[ \t]{1,40}port:\s*[\"']?([^\"'\n]+)",
    re.MULTILINE,
)
_GRPC_PORT = re.compile(r"\bgrpc(?:\.server\.|:\s{1,40}server:\s{1,40})port[ \t]*[=:][ \t]*(\d{2,5})\b")
_HOCON_PORT = re.compile(r"^[ \t]*(?:ktor\.deployment\.)?port\s{0,9}=\s{0,9}\"?(\d{2,5})\b", re.MULTILINE)
_HOCON_PORT_VARIABLE = re.compile(r"^[ \t]*(?:ktor\.deployment\.)?port\s{0,9}=\s{0,9}\$\{\??(\w+)\}", re.MULTILINE)
_VERTX_PORT = re.compile(r"\"(?:http\.)?(?:server\.)?port\"\s{0,20}:\s{0,20}(\d{2,5})\b")
_PLACEHOLDER = re.compile(r"\$\{([A-Z][A-Z0-9_]*)(?::([^}\n]{0,300}))?\}")


def scan_java_app_config(files: RepoFiles, root: str, facts: SourceScanResult) -> None:
    """Add the facts in Spring, Quarkus, Micronaut, Ktor (HOCON) and Vert.x (JSON) config files to `facts`."""
    directory = join_path(root, "src/main/resources")
    config_paths = [join_path(directory, name) for name in _CONFIG_FILES]
    _scan_properties(files, join_path(directory, _PRODUCTION_CONFIG), facts)
    facts.listeners = [listener for listener in facts.listeners if basename(listener.file) != _PRODUCTION_CONFIG]
    config_paths += [
        join_path(directory, f"application-{profile}.{kind}")
        for profile in _active_profiles(files, config_paths)
        for kind in _CONFIG_SUFFIXES
    ]
    for path in config_paths:
        _scan_properties(files, path, facts)
    for path in _config_server_files(files, config_paths):
        _scan_properties(files, path, facts)
    for path in files.find_by_name(("application.conf",), join_path(root, "src"), 3):
        _scan_hocon(path, files.text(path) or "", facts)
    for path in files.paths(join_path(root, "src/main/conf"), 1):
        _scan_vertx(path, files.text(path) or "", facts)


_CONFIG_FILES = (
    "bootstrap.yml",
    "bootstrap.properties",
    "application.properties",
    "application.yml",
    "application.yaml",
)
_PRODUCTION_CONFIG = "application-prod.yml"
"""Its variables count, as the profile may be activated externally; its port only if the config activates it."""
_CONFIG_SUFFIXES = ("properties", "yml", "yaml")
_ACTIVE_PROFILES = re.compile(
    r"(?:^[ \t]{0,40}|\.)(?:profiles\.)?active[ \t]{0,9}[=:][ \t]{0,9}[\"']?(?:\$\{[\w.]{1,80}:)?(\w[\w, -]{0,200})",
    re.MULTILINE,
)
_APPLICATION_NAME = re.compile(
    r"(?:spring\.application\.name[ \t]*[=:]|application:\s{1,40}name:)[ \t]*[\"']?([\w-]{1,80})"
)


def _active_profiles(files: RepoFiles, config_paths: list[str]) -> list[str]:
    """Return the profiles in `spring.profiles.active`, whose files override the base configuration."""
    profiles = next(
        (found[1] for path in config_paths if (found := _ACTIVE_PROFILES.search(files.text(path) or ""))), ""
    )
    return [name.strip() for name in profiles.split(",") if name.strip()][:9]


def _config_server_files(files: RepoFiles, config_paths: list[str]) -> list[str]:
    """Return the files that a config server in the repository holds for this application; they override."""
    app_name = next(
        (found[1] for path in config_paths if (found := _APPLICATION_NAME.search(files.text(path) or ""))), ""
    )
    names = [f"{app_name}.{kind}" for kind in _CONFIG_SUFFIXES] if app_name else []
    return [path for path in files.find_by_name(names) if "/src/main/resources/" in path or "config" in path.lower()]


def _scan_properties(files: RepoFiles, path: str, facts: SourceScanResult) -> None:
    """Record the `${NAME:default}` placeholders outside comments, and the server ports."""
    text = _COMMENT.sub("", files.text(path) or "")
    for found in find_regex_matches(_PLACEHOLDER, text):
        line = line_number_at(text, found.start())
        facts.record_env(found[1], path, line, required=found[2] is None, default=found[2])
    if match := _GRPC_PORT.search(text):
        line = line_number_at(text, match.start(1))
        facts.listeners.append(SocketListener(path, line, int(match[1]), protocol="grpc"))
    if match := _PROPERTY_PORT.search(text) or _YAML_PORT.search(text):
        variable, digits = _PLACEHOLDER.search(match[1]), re.search(r"(\d{2,5})\D*$", match[1])
        port = int(digits[1]) if digits and 0 < int(digits[1]) < 65536 else None
        line = line_number_at(text, match.start(1))
        facts.listeners.insert(0, SocketListener(path, line, port, variable[1] if variable else None))


_COMMENT = re.compile(r"^[ \t]{0,200}#[^\n]*", re.MULTILINE)


def _scan_hocon(path: str, text: str, facts: SourceScanResult) -> None:
    """Record Ktor's port and the environment variable that overrides it, if any."""
    if "ktor" in text and (match := _HOCON_PORT.search(text)):
        variable = _HOCON_PORT_VARIABLE.search(text)
        line = line_number_at(text, match.start(1))
        facts.listeners.insert(0, SocketListener(path, line, int(match[1]), variable[1] if variable else None))
        if variable:
            facts.record_env(variable[1], path, line, default=match[1])


def _scan_vertx(path: str, text: str, facts: SourceScanResult) -> None:
    """Record the port that `config().getInteger("http.port")` would return."""
    found = _VERTX_PORT.search(text[:100_000])
    if found and path.endswith(".json") and 0 < int(found[1]) < 65536:
        facts.listeners.insert(0, SocketListener(path, line_number_at(text, found.start()), int(found[1])))


_ABSOLUTE_PATH = re.compile(
    r"[:=][ \t]{0,9}[\"']?(/(?:home|opt|data|srv|mnt|logs?|uploads?|usr/local|var/(?:log|lib|data|opt|www))"
    r"(?:/[\w.-]{1,80}){0,8})/?(?=[\"'}\s]|$)",
    re.MULTILINE,
)


def find_log_and_upload_directories(files: RepoFiles, root: str) -> tuple[str, ...]:
    """Return the absolute log and upload directories in the configuration, which the image must create."""
    found = set()
    for path in files.find_by_suffix(
        (".xml", ".properties", ".yml", ".yaml"), join_path(root, "src/main/resources"), 1
    ):
        if basename(path).startswith(("application", "log")):
            for match in find_regex_matches(_ABSOLUTE_PATH, _COMMENT.sub("", files.text(path) or "")):
                found.add(match[1] if "." not in basename(match[1]) else dirname(match[1]))
    return tuple(sorted(found))


_LOOPBACK_VALUE = r"\s{0,9}[=:]\s{0,9}[\"']?(localhost|127\.0\.0\.1)\b"
_LOOPBACK_BINDINGS = {
    ".kt": re.compile(r"embeddedServer\([^{;]{0,300}?\bhost\s{0,9}=\s{0,9}\"(localhost|127\.0\.0\.1)\""),
    ".conf": re.compile(rf"\bdeployment\s{{0,9}}\{{(?:\$\{{[^}}]{{0,80}}\}}|[^}}]){{0,600}}?\bhost{_LOOPBACK_VALUE}"),
    ".properties": re.compile(rf"^[ \t]{{0,40}}server\.address{_LOOPBACK_VALUE}", re.MULTILINE),
    ".yml": re.compile(
        rf"^server:[^\n]*\n(?:[ \t][^\n]*\n){{0,9}}?[ \t]{{1,40}}address{_LOOPBACK_VALUE}", re.MULTILINE
    ),
}
_LOOPBACK_BINDINGS[".yaml"] = _LOOPBACK_BINDINGS[".yml"]


def find_loopback_binding(files: RepoFiles, root: str) -> tuple[str, int, str] | None:
    """Return the file, line and host of a setting that binds the server to loopback, or None."""
    for path in files.find_by_suffix(tuple(_LOOPBACK_BINDINGS), join_path(root, "src")):
        text = files.text(path) or ""
        is_server_config = (basename(path).startswith("application") or path.endswith(".kt")) and "/test/" not in path
        if is_server_config and (
            found := next(find_regex_matches(_LOOPBACK_BINDINGS["." + path.rpartition(".")[2]], text), None)
        ):
            return path, line_number_at(text, found.start(1)), found[1]
    return None
