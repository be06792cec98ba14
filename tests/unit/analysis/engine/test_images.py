"""Images of a repository's own run as its guide and its Dockerfile mean them to, and keep what they are told."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.memory import MemoryTree
from iarnet.models.component import Component

GO = {
    "go.mod": "module github.com/me/shop\n",
    "main.go": 'package main\nfunc main() { http.ListenAndServe(":7000", nil) }\n',
}
START = 'COPY --from=build /shop /shop\nENTRYPOINT ["/shop"]\n'


def found(dockerfile: str = "", **more: str) -> Component:
    files = {**GO, "Dockerfile": f"FROM golang AS build\nFROM scratch\n{dockerfile}{START}", **more}
    (shop,) = analyze(MemoryTree({name.replace("__", "/"): text for name, text in files.items()})).components
    return shop


def kept(component: Component) -> list[str]:
    return [volume.path for volume in component.volumes]


@pytest.mark.parametrize(
    ("told", "folders"),
    [
        ("docker run -d -p 80:7000 -v ~/.shop:/var/opt/shop me/shop", ["/var/opt/shop"]),
        ('podman run --rm \\\n  --volume "$(pwd)/kept:/srv/kept/" \\\n  me/shop:2 serve', ["/srv/kept"]),
        ("docker run -v shop.toml:/etc/shop.toml -v /var/run/docker.sock:/var/run/docker.sock me/shop", []),
        ("docker run -v a:/kept postgres", []),
        ("docker run -v a:/kept 'me/shop", []),
        ("```yaml\nservices:\n  a:\n    image: me/shop\n    volumes:\n      - ./kept:/kept\n```", ["/kept"]),
        ("```yaml\nservices:\n  a:\n    image: me/other\n    volumes:\n      - ./kept:/kept\n```", []),
    ],
)
def test_what_people_are_told_to_mount_is_kept(told: str, folders: list[str]) -> None:
    assert kept(found(**{"README.md": f"# Shop\n\n{told}\n"})) == folders


@pytest.mark.parametrize(
    ("said", "folders"),
    [
        ("ENV SHOP_DATABASE_PATH=/db/shop.db\n", ["/db"]),
        ("ENV SHOP_FILES=/kept/shop.db\n", ["/kept"]),
        ("WORKDIR /shop_data\n", ["/shop_data"]),
        ("WORKDIR /var/lib/shop\n", ["/var/lib/shop"]),
        ("WORKDIR /srv/shop\nRUN mkdir -p /srv/shop/data/inner storage && chown 1 data\n",
         ["/srv/shop/data", "/srv/shop/storage"]),
        ("COPY data /srv/data\nENV DATA=/srv/data\n", []),
        ("COPY . /srv\nENV DATA=/srv/data\n", []),
        ("ENV DATA=/usr/share/data PATH=/data/bin:/bin TMP=/tmp/data\n", []),
    ],
)  # fmt: skip
def test_folders_that_are_called_like_data_are_kept(said: str, folders: list[str]) -> None:
    assert kept(found(said, data__prices="1")) == folders


def test_an_image_with_an_entry_point_alone_is_told_the_rest() -> None:
    told = {"README.md": "docker run -p 5000:5000 me/shop /data --all\n"}
    shop = found(**told)
    assert (shop.command, [port.port for port in shop.ports]) == (("/data", "--all"), [5000])
    assert found(**{"README.md": "docker run me/shop $(pwd) <name>\n"}).command is None


def test_a_new_folder_belongs_to_who_runs_the_program() -> None:
    build = found("WORKDIR /srv\nUSER 1000\nENV DATA=/kept/shop.db\n").build
    assert build
    assert build.dockerfile is None
    assert (build.dockerfile_inline or "").endswith("\nWORKDIR /kept\nWORKDIR /srv\n")
    made = found("USER 1000\nRUN mkdir /data\n").build
    assert made
    assert made.dockerfile == "Dockerfile"


def test_volumes_of_an_image_are_there_beside_those_of_a_compose_file() -> None:
    compose = "services: {shop: {build: ., ports: ['80:7000'], volumes: ['a:/other']}}\nvolumes: {a: }\n"
    assert kept(found("VOLUME /kept /other/inner\n", **{"compose.yaml": compose})) == ["/other", "/kept"]


def test_pages_come_before_what_speaks_no_http() -> None:
    ports = found("EXPOSE 22 3000\n").ports
    assert [(port.port, port.publish) for port in ports] == [(3000, "auto"), (22, "no")]


def test_the_page_that_people_are_told_to_open_comes_first() -> None:
    ports = found("EXPOSE 9090 8025\n", **{"README.md": "Then open http://localhost:8025.\n"}).ports
    assert [port.port for port in ports] == [8025, 9090]


def test_what_the_image_sets_is_not_what_the_code_would_need() -> None:
    rocket = {
        "Cargo.toml": '[package]\nname = "shop"\n[dependencies]\nrocket = "0.5"\n',
        "src/main.rs": "fn main() {}",
    }
    files = {**rocket, "Dockerfile": "FROM rust\nENV ROCKET_PORT=80\nEXPOSE 80\nCMD shop\n"}
    (shop,) = analyze(MemoryTree(files)).components
    assert "ROCKET_PORT" not in {variable.name for variable in shop.env if variable.value}
