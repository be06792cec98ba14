"""Discovery of Dockerfiles and evaluation of their stages."""

import pytest

from iarnet.analysis.declarations.dockerfile.reader import DockerfileReader, infer_build_context
from iarnet.analysis.declarations.dockerfile.stages import read_dockerfile_component_fields
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.repo_files import CachedRepoFiles
from iarnet.errors import InvalidComponent
from iarnet.models.component import HealthCheck, Port

MULTI_STAGE = """ARG PORT=9000
FROM node:20 AS build
EXPOSE 1
RUN make
FROM nginx AS run
ENV P=80
EXPOSE ${P} 53/udp
USER app
HEALTHCHECK --interval=3s --start-period=3s --retries=9 CMD ["curl", "-f", "localhost"]
ENTRYPOINT ["/start"]
CMD ["serve", "now"]
"""


def repo_files(**content: str) -> CachedRepoFiles:
    return CachedRepoFiles(InMemorySourceTree({name.replace("__", "/"): text for name, text in content.items()}))


def test_reads_last_stage() -> None:
    facts, evidence = read_dockerfile_component_fields(repo_files(Dockerfile=MULTI_STAGE), "Dockerfile")
    assert facts == {
        "ports": (Port(port=80), Port(port=53, protocol="udp")),
        "user": "app",
        "health": HealthCheck(type="command", command=("curl", "-f", "localhost"), interval_s=3, retries=9),
        "start_command": "/start serve now",
    }
    assert {entry.field: entry.line for entry in evidence} == {
        "ports": 7,
        "user": 8,
        "health": 9,
        "start_command": 11,
    }


def test_non_root_user_gets_setcap_capabilities() -> None:
    """Root already has the capability."""
    text = "FROM a\nRUN apk add libcap && setcap 'cap_net_bind_service,cap_net_admin=+ep' /bin/a\n"
    assert "capabilities" not in read_dockerfile_component_fields(repo_files(Dockerfile=text), "Dockerfile")[0]
    facts, _ = read_dockerfile_component_fields(repo_files(Dockerfile=f"{text}USER 1000:1000\n"), "Dockerfile")
    assert facts["capabilities"] == ("NET_BIND_SERVICE",)


def test_a_target_names_its_stage_and_stages_inherit() -> None:
    text = "FROM a AS base\nEXPOSE 80\nFROM base AS web\nCMD x\nFROM base AS other\nEXPOSE 90\n"
    assert read_dockerfile_component_fields(repo_files(Dockerfile=text), "Dockerfile", "web")[0] == {
        "ports": (Port(port=80),),
        "start_command": "x",
    }
    with pytest.raises(InvalidComponent, match="no stage 'nope'"):
        read_dockerfile_component_fields(repo_files(Dockerfile=text), "Dockerfile", "nope")


@pytest.mark.parametrize("text", ["", "\\", "RUN x\n", "FROM a\nENV A\n", "FROM a\nRUN <<E\nx\n"])
def test_invalid_dockerfile_fails_at_root_and_warns_elsewhere(text: str) -> None:
    with pytest.raises(InvalidComponent) as raised:
        read_dockerfile_component_fields(repo_files(Dockerfile=text), "Dockerfile")
    assert raised.value.where == "Dockerfile:1"
    with pytest.raises(InvalidComponent):
        DockerfileReader().read(repo_files(Dockerfile=text))
    declaration = DockerfileReader().read(repo_files(a__Dockerfile=text, b__Dockerfile="FROM x"))
    assert declaration is not None
    assert [c.name for c in declaration.components] == ["b"]
    assert [(w.code, w.file) for w in declaration.warnings] == [("broken-dockerfile", "a/Dockerfile")]


def test_a_context_is_where_the_copied_files_are() -> None:
    tree = InMemorySourceTree({"api/Dockerfile": "FROM a\nCOPY api/main.py /\n", "api/main.py": ""})
    assert infer_build_context(CachedRepoFiles(tree), "api/Dockerfile") == "."
    tree = InMemorySourceTree({"api/Dockerfile": "FROM a\nCOPY main.py /\n", "api/main.py": "", "main.py": ""})
    assert infer_build_context(CachedRepoFiles(tree), "api/Dockerfile") == "api"


def test_variants_are_components_and_development_ones_are_not() -> None:
    tree = InMemorySourceTree(
        {
            "a/Dockerfile.api": "FROM a\n",
            "a/Dockerfile.worker": "FROM a\n",
            "a/Dockerfile.dev": "FROM a\n",
            "b/Dockerfile": "FROM a\n",
            "b/Dockerfile.debug": "FROM a\n",
            "docker/Dockerfile": "FROM a\n",
        }
    )
    declaration = DockerfileReader().read(CachedRepoFiles(tree))
    assert declaration is not None
    assert [(c.name, c.root) for c in declaration.components] == [
        ("api", "a"),
        ("worker", "a"),
        ("b", "b"),
        ("", "."),
    ]


@pytest.mark.parametrize(
    ("text", "ports"),
    [
        ("FROM x\nENV SERVER_PORT=1345\n", [1345]),
        ("FROM x\nENV DB_PORT=5432 PORT=0\n", []),
        ("FROM x\nENV PORT=1345\nEXPOSE 80\n", [80]),
        ("FROM nginx:1.25-alpine\n", [80]),
        ("FROM php:8.3-apache\n", [80]),
        ("FROM php:8.3-cli\n", []),
        ("FROM node:20 AS build\nFROM tomcat:10\n", [8080]),
    ],
)
def test_infers_ports_without_expose(text: str, ports: list[int]) -> None:
    facts, _ = read_dockerfile_component_fields(
        CachedRepoFiles(InMemorySourceTree({"Dockerfile": text})), "Dockerfile"
    )
    assert [port.port for port in facts.get("ports", ())] == ports


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ('WORKDIR /srv\nCOPY . .\nVOLUME ["/srv/uploads", "/var/lib/shop"]', ["/srv/uploads", "/var/lib/shop"]),
        ("ENV HELD=/kept\nVOLUME $HELD\nVOLUME /tmp /other/kept", ["/kept", "/other/kept"]),
        ("WORKDIR /srv\nCOPY . .\nVOLUME /srv", []),
        ("VOLUME /site\nCOPY pages /site/pages", []),
        ("VOLUME /data\nCOPY shop.conf /data/shop.conf", ["/data"]),
    ],
)
def test_keeps_volumes_unless_image_populates_them(text: str, expected: list[str]) -> None:
    facts, _ = read_dockerfile_component_fields(repo_files(Dockerfile=f"FROM scratch\n{text}\n"), "Dockerfile")
    volumes = facts.get("volumes", ())
    assert [volume.path for volume in volumes] == expected
    assert len({volume.name for volume in volumes}) == len(expected)


@pytest.mark.parametrize(
    ("command", "context"),
    [("turbo prune api --docker", "."), ("pnpm --filter api build", "."), ("npm run build", "apps/api")],
)
def test_workspace_tools_need_workspace_root_as_context(command: str, context: str) -> None:
    tree = {
        "package.json": "{}",
        "turbo.json": "{}",
        "apps/api/package.json": "{}",
        "apps/api/Dockerfile": f"FROM node\nCOPY . .\nRUN {command}\nCMD node dist\n",
    }
    assert infer_build_context(CachedRepoFiles(InMemorySourceTree(tree)), "apps/api/Dockerfile") == context


def test_prefers_production_variant_that_exposes_a_port() -> None:
    server = "FROM node\nEXPOSE 80\nCMD x\n"
    found = DockerfileReader().read(
        repo_files(api__Dockerfile="FROM node\nCMD watch\n", **{"api__Dockerfile.prod": server})
    )
    assert found is not None
    assert [(c.name, c.facts["build"].dockerfile) for c in found.components] == [("api", "api/Dockerfile.prod")]
    without_port = DockerfileReader().read(
        repo_files(api__Dockerfile=server, **{"api__Dockerfile.prod": "FROM node\nCMD copy\n"})
    )
    assert without_port is not None
    assert without_port.components[0].facts["build"].dockerfile == "api/Dockerfile"
