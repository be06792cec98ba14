"""Selection of the application server and ports for a WAR project."""

import re
from dataclasses import dataclass

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.dockerfiles.java import LIBERTY, TOMCAT, WILDFLY, WarServer
from iarnet.analysis.ecosystems.java.manifests import JavaProject
from iarnet.analysis.ecosystems.manifests import join_path, line_number_at


@dataclass(frozen=True)
class WarRuntime:
    """The application server for a WAR. `file` and `line` locate the ports; `line` is None for the default port."""

    server: WarServer
    ports: tuple[int, ...]
    file: str
    line: int | None = None


_SERVER_MARKERS = (
    (re.compile(r"liberty-maven-plugin|io\.openliberty|websphere", re.IGNORECASE), LIBERTY),
    (
        re.compile(
            r"wildfly|jboss|eap-maven-plugin|weblogic|jakarta\.jakartaee-api|javaee-api|glassfish", re.IGNORECASE
        ),
        WILDFLY,
    ),
)
_ENDPOINT = re.compile(r"<httpEndpoint\b[^>]{0,500}>")
_PORT_ATTRIBUTE = re.compile(r"\bhttps?Port=\"(\d{2,5})\"")
_JBOSS_PORT_OPTION = re.compile(r"-Djboss\.https?\.port=(\d{2,5})")
_LIBERTY_CONFIG = "src/main/liberty/config/server.xml"


def detect_war_runtime(files: RepoFiles, project: JavaProject) -> WarRuntime:
    """Return the application server that the build file indicates (Tomcat by default) and its configured ports."""
    text = (files.text(project.manifest) or "")[:300_000]
    server = next((server for pattern, server in _SERVER_MARKERS if pattern.search(text)), TOMCAT)
    path = join_path(project.root, _LIBERTY_CONFIG)
    server_xml = (files.text(path) or "")[:300_000]
    endpoint = _ENDPOINT.search(server_xml)
    if endpoint and (found := _PORT_ATTRIBUTE.findall(endpoint[0])):
        return WarRuntime(server, _valid_ports(found, server), path, line_number_at(server_xml, endpoint.start()))
    option = _JBOSS_PORT_OPTION.search(text)
    if option:
        line = line_number_at(text, option.start())
        return WarRuntime(server, _valid_ports(_JBOSS_PORT_OPTION.findall(text)[:1], server), project.manifest, line)
    return WarRuntime(server, (server.port,), project.manifest)


def _valid_ports(found: list[str], server: WarServer) -> tuple[int, ...]:
    return tuple(dict.fromkeys(int(text) for text in found if 0 < int(text) < 65536)) or (server.port,)
