"""What the configuration of a Java program says: settings that it takes, and the port."""

import re
from posixpath import basename, dirname

from iarnet.analysis.base import Files
from iarnet.analysis.ecosystems.code_facts import Listen, Seen
from iarnet.analysis.ecosystems.manifests import join, matches

_PORT_KEYS = r"(?:server\.(?:http\.)?port|quarkus\.http\.port|micronaut\.server\.port)"
_PROPERTY_PORT = re.compile(rf"^[ \t]*{_PORT_KEYS}[ \t]*[=:][ \t]*([^\n]{{1,200}})", re.MULTILINE)
_YAML_PORT = re.compile(
    r"^(?:server|micronaut|quarkus|ktor):[^\n]*\n(?:[ \t][^\n]*\n){0,6}?[ \t]{1,40}port:\s*[\"']?([^\"'\n]+)",
    re.MULTILINE,
)
_GRPC_PORT = re.compile(r"\bgrpc(?:\.server\.|:\s{1,40}server:\s{1,40})port[ \t]*[=:][ \t]*(\d{2,5})\b")
_HOCON_PORT = re.compile(r"^[ \t]*(?:ktor\.deployment\.)?port\s{0,9}=\s{0,9}\"?(\d{2,5})\b", re.MULTILINE)
_HOCON_SETTING = re.compile(r"^[ \t]*(?:ktor\.deployment\.)?port\s{0,9}=\s{0,9}\$\{\??(\w+)\}", re.MULTILINE)
_VERTX_PORT = re.compile(r"\"(?:http\.)?(?:server\.)?port\"\s{0,20}:\s{0,20}(\d{2,5})\b")
_PLACEHOLDER = re.compile(r"\$\{([A-Z][A-Z0-9_]*)(?::([^}\n]{0,300}))?\}")


def note_configuration(files: Files, root: str, seen: Seen) -> None:
    """Of Spring and its kind, of Ktor (HOCON) and of Vert.x (JSON)."""
    folder = join(root, "src/main/resources")
    own = [join(folder, name) for name in _OWN]
    _note_properties(files, join(folder, _PRODUCTION), seen)
    seen.listens = [listen for listen in seen.listens if basename(listen.file) != _PRODUCTION]
    own += [join(folder, f"application-{profile}.{kind}") for profile in _active(files, own) for kind in _KINDS]
    for path in own:
        _note_properties(files, path, seen)
    for path in _kept_elsewhere(files, own):
        _note_properties(files, path, seen)
    for path in files.named(("application.conf",), join(root, "src"), 3):
        _note_hocon(path, files.text(path) or "", seen)
    for path in files.paths(join(root, "src/main/conf"), 1):
        _note_vertx(path, files.text(path) or "", seen)


_OWN = ("bootstrap.yml", "bootstrap.properties", "application.properties", "application.yml", "application.yaml")
_PRODUCTION = "application-prod.yml"
"""Its settings may be asked for by whoever turns it on elsewhere; its port only counts where it is on."""
_KINDS = ("properties", "yml", "yaml")
_ACTIVE = re.compile(
    r"(?:^[ \t]{0,40}|\.)(?:profiles\.)?active[ \t]{0,9}[=:][ \t]{0,9}[\"']?(?:\$\{[\w.]{1,80}:)?(\w[\w, -]{0,200})",
    re.MULTILINE,
)
_CALLED = re.compile(r"(?:spring\.application\.name[ \t]*[=:]|application:\s{1,40}name:)[ \t]*[\"']?([\w-]{1,80})")


def _active(files: Files, own: list[str]) -> list[str]:
    """Profiles that the configuration itself turns on (`spring.profiles.active`): what theirs say counts more."""
    said = next((found[1] for path in own if (found := _ACTIVE.search(files.text(path) or ""))), "")
    return [name.strip() for name in said.split(",") if name.strip()][:9]


def _kept_elsewhere(files: Files, own: list[str]) -> list[str]:
    """What a configuration server of the repository says of the program that is called so: it counts more."""
    called = next((found[1] for path in own if (found := _CALLED.search(files.text(path) or ""))), "")
    names = [f"{called}.{kind}" for kind in _KINDS] if called else []
    return [path for path in files.named(names) if "/src/main/resources/" in path or "config" in path.lower()]


def _note_properties(files: Files, path: str, seen: Seen) -> None:
    """`${NAME:default}` anywhere but in comments, and the port."""
    text = _COMMENT.sub("", files.text(path) or "")
    for found in matches(_PLACEHOLDER, text):
        line = text.count("\n", 0, found.start()) + 1
        seen.read(found[1], path, line, required=found[2] is None, default=found[2])
    if said := _GRPC_PORT.search(text):
        line = text.count("\n", 0, said.start(1)) + 1
        seen.listens.append(Listen(path, line, int(said[1]), protocol="grpc"))
    if said := _PROPERTY_PORT.search(text) or _YAML_PORT.search(text):
        setting, digits = _PLACEHOLDER.search(said[1]), re.search(r"(\d{2,5})\D*$", said[1])
        port = int(digits[1]) if digits and 0 < int(digits[1]) < 65536 else None
        line = text.count("\n", 0, said.start(1)) + 1
        seen.listens.insert(0, Listen(path, line, port, setting[1] if setting else None))


_COMMENT = re.compile(r"^[ \t]{0,200}#[^\n]*", re.MULTILINE)


def _note_hocon(path: str, text: str, seen: Seen) -> None:
    """Of Ktor: a port, and perhaps the setting that wins over it."""
    if "ktor" in text and (said := _HOCON_PORT.search(text)):
        setting = _HOCON_SETTING.search(text)
        line = text.count("\n", 0, said.start(1)) + 1
        seen.listens.insert(0, Listen(path, line, int(said[1]), setting[1] if setting else None))
        if setting:
            seen.read(setting[1], path, line, default=said[1])


def _note_vertx(path: str, text: str, seen: Seen) -> None:
    """What `config().getInteger("http.port")` finds."""
    found = _VERTX_PORT.search(text[:100_000])
    if found and path.endswith(".json") and 0 < int(found[1]) < 65536:
        seen.listens.insert(0, Listen(path, text.count("\n", 0, found.start()) + 1, int(found[1])))


_FOLDER = re.compile(
    r"[:=][ \t]{0,9}[\"']?(/(?:home|opt|data|srv|mnt|logs?|uploads?|usr/local|var/(?:log|lib|data|opt|www))"
    r"(?:/[\w.-]{1,80}){0,8})/?(?=[\"'}\s]|$)",
    re.MULTILINE,
)


def folders(files: Files, root: str) -> tuple[str, ...]:
    """Absolute ones that the configuration has, for logs or uploads: their author's machine had them."""
    found = set()
    for path in files.ending((".xml", ".properties", ".yml", ".yaml"), join(root, "src/main/resources"), 1):
        if basename(path).startswith(("application", "log")):
            for match in matches(_FOLDER, _COMMENT.sub("", files.text(path) or "")):
                found.add(match[1] if "." not in basename(match[1]) else dirname(match[1]))
    return tuple(sorted(found))


_SAID = r"\s{0,9}[=:]\s{0,9}[\"']?(localhost|127\.0\.0\.1)\b"
_CLOSED = {
    ".kt": re.compile(r"embeddedServer\([^{;]{0,300}?\bhost\s{0,9}=\s{0,9}\"(localhost|127\.0\.0\.1)\""),
    ".conf": re.compile(rf"\bdeployment\s{{0,9}}\{{(?:\$\{{[^}}]{{0,80}}\}}|[^}}]){{0,600}}?\bhost{_SAID}"),
    ".properties": re.compile(rf"^[ \t]{{0,40}}server\.address{_SAID}", re.MULTILINE),
    ".yml": re.compile(rf"^server:[^\n]*\n(?:[ \t][^\n]*\n){{0,9}}?[ \t]{{1,40}}address{_SAID}", re.MULTILINE),
}
_CLOSED[".yaml"] = _CLOSED[".yml"]


def closed(files: Files, root: str) -> tuple[str, int, str] | None:
    """The file, the line and the name by which a server is told to listen to its own machine only."""
    for path in files.ending(tuple(_CLOSED), join(root, "src")):
        text = files.text(path) or ""
        named = (basename(path).startswith("application") or path.endswith(".kt")) and "/test/" not in path
        if named and (found := next(matches(_CLOSED["." + path.rpartition(".")[2]], text), None)):
            return path, text.count("\n", 0, found.start(1)) + 1, found[1]
    return None
