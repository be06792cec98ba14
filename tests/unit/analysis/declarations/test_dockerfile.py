import pytest

from iarnet.analysis.declarations.dockerfile import Dockerfile, context_of
from iarnet.analysis.declarations.stages import read_facts
from iarnet.analysis.files import TreeFiles
from iarnet.analysis.memory import MemoryTree
from iarnet.errors import InvalidComponent
from iarnet.models.component import HealthCheck, Port

MULTI = """ARG PORT=9000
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


def files(**content: str) -> TreeFiles:
    return TreeFiles(MemoryTree({name.replace("__", "/"): text for name, text in content.items()}))


def test_the_last_stage_counts() -> None:
    facts, clues = read_facts(files(Dockerfile=MULTI), "Dockerfile")
    assert facts == {
        "ports": (Port(port=80), Port(port=53, protocol="udp")),
        "user": "app",
        "health": HealthCheck(type="command", command=("curl", "-f", "localhost"), interval_s=3, retries=9),
        "start_command": "/start serve now",
    }
    assert {clue.field: clue.line for clue in clues} == {"ports": 7, "user": 8, "health": 9, "start_command": 11}


def test_who_starts_a_program_may_have_what_it_was_given() -> None:
    """Root has it anyway."""
    text = "FROM a\nRUN apk add libcap && setcap 'cap_net_bind_service,cap_net_admin=+ep' /bin/a\n"
    assert "capabilities" not in read_facts(files(Dockerfile=text), "Dockerfile")[0]
    facts, _ = read_facts(files(Dockerfile=f"{text}USER 1000:1000\n"), "Dockerfile")
    assert facts["capabilities"] == ("NET_BIND_SERVICE",)


def test_a_target_names_its_stage_and_stages_inherit() -> None:
    text = "FROM a AS base\nEXPOSE 80\nFROM base AS web\nCMD x\nFROM base AS other\nEXPOSE 90\n"
    assert read_facts(files(Dockerfile=text), "Dockerfile", "web")[0] == {
        "ports": (Port(port=80),),
        "start_command": "x",
    }
    with pytest.raises(InvalidComponent, match="no stage 'nope'"):
        read_facts(files(Dockerfile=text), "Dockerfile", "nope")


@pytest.mark.parametrize("text", ["", "\\", "RUN x\n", "FROM a\nENV A\n", "FROM a\nRUN <<E\nx\n"])
def test_a_broken_one_is_refused_where_it_is_meant_and_told_where_it_is_found(text: str) -> None:
    with pytest.raises(InvalidComponent) as refused:
        read_facts(files(Dockerfile=text), "Dockerfile")
    assert refused.value.where == "Dockerfile:1"
    with pytest.raises(InvalidComponent):
        Dockerfile().read(files(Dockerfile=text))
    structure = Dockerfile().read(files(a__Dockerfile=text, b__Dockerfile="FROM x"))
    assert structure is not None
    assert [c.name for c in structure.components] == ["b"]
    assert [(w.code, w.file) for w in structure.warnings] == [("broken-dockerfile", "a/Dockerfile")]


def test_a_context_is_where_the_copied_files_are() -> None:
    tree = MemoryTree({"api/Dockerfile": "FROM a\nCOPY api/main.py /\n", "api/main.py": ""})
    assert context_of(TreeFiles(tree), "api/Dockerfile") == "."
    tree = MemoryTree({"api/Dockerfile": "FROM a\nCOPY main.py /\n", "api/main.py": "", "main.py": ""})
    assert context_of(TreeFiles(tree), "api/Dockerfile") == "api"


def test_variants_are_components_and_development_ones_are_not() -> None:
    tree = MemoryTree(
        {
            "a/Dockerfile.api": "FROM a\n",
            "a/Dockerfile.worker": "FROM a\n",
            "a/Dockerfile.dev": "FROM a\n",
            "b/Dockerfile": "FROM a\n",
            "b/Dockerfile.debug": "FROM a\n",
            "docker/Dockerfile": "FROM a\n",
        }
    )
    structure = Dockerfile().read(TreeFiles(tree))
    assert structure is not None
    assert [(c.name, c.root) for c in structure.components] == [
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
def test_ports_that_nobody_exposes(text: str, ports: list[int]) -> None:
    facts, _ = read_facts(TreeFiles(MemoryTree({"Dockerfile": text})), "Dockerfile")
    assert [port.port for port in facts.get("ports", ())] == ports


@pytest.mark.parametrize(
    ("text", "kept"),
    [
        ('WORKDIR /srv\nCOPY . .\nVOLUME ["/srv/uploads", "/var/lib/shop"]', ["/srv/uploads", "/var/lib/shop"]),
        ("ENV HELD=/kept\nVOLUME $HELD\nVOLUME /tmp /other/kept", ["/kept", "/other/kept"]),
        ("WORKDIR /srv\nCOPY . .\nVOLUME /srv", []),
        ("VOLUME /site\nCOPY pages /site/pages", []),
        ("VOLUME /data\nCOPY shop.conf /data/shop.conf", ["/data"]),
    ],
)
def test_what_a_program_keeps_is_a_volume_and_what_comes_with_the_image_is_none(text: str, kept: list[str]) -> None:
    facts, _ = read_facts(files(Dockerfile=f"FROM scratch\n{text}\n"), "Dockerfile")
    volumes = facts.get("volumes", ())
    assert [volume.path for volume in volumes] == kept
    assert len({volume.name for volume in volumes}) == len(kept)


def test_who_has_one_for_production_develops_with_the_other() -> None:
    serves = "FROM node\nEXPOSE 80\nCMD x\n"
    found = Dockerfile().read(files(api__Dockerfile="FROM node\nCMD watch\n", **{"api__Dockerfile.prod": serves}))
    assert found is not None
    assert [(c.name, c.facts["build"].dockerfile) for c in found.components] == [("api", "api/Dockerfile.prod")]
    packs = Dockerfile().read(files(api__Dockerfile=serves, **{"api__Dockerfile.prod": "FROM node\nCMD copy\n"}))
    assert packs is not None
    assert packs.components[0].facts["build"].dockerfile == "api/Dockerfile"
