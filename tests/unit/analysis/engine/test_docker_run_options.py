"""Volumes, arguments and ports that the README and the Dockerfile imply for the repository's own image."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.models.component import Component

GO = {
    "go.mod": "module github.com/me/shop\n",
    "main.go": 'package main\nfunc main() { http.ListenAndServe(":7000", nil) }\n',
}
START = 'COPY --from=build /shop /shop\nENTRYPOINT ["/shop"]\n'


def analyze_shop(dockerfile: str = "", **more: str) -> Component:
    files = {**GO, "Dockerfile": f"FROM golang AS build\nFROM scratch\n{dockerfile}{START}", **more}
    (shop,) = analyze(InMemorySourceTree({name.replace("__", "/"): text for name, text in files.items()})).components
    return shop


def volume_paths(component: Component) -> list[str]:
    return [volume.path for volume in component.volumes]


@pytest.mark.parametrize(
    ("readme", "paths"),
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
def test_adds_volumes_from_readme(readme: str, paths: list[str]) -> None:
    assert volume_paths(analyze_shop(**{"README.md": f"# Shop\n\n{readme}\n"})) == paths


@pytest.mark.parametrize(
    ("instructions", "paths"),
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
def test_adds_volumes_for_data_directories(instructions: str, paths: list[str]) -> None:
    assert volume_paths(analyze_shop(instructions, data__prices="1")) == paths


def test_entrypoint_only_image_gets_readme_arguments() -> None:
    readme = {"README.md": "docker run -p 5000:5000 me/shop /data --all\n"}
    shop = analyze_shop(**readme)
    assert (shop.command, [port.port for port in shop.ports]) == (("/data", "--all"), [5000])
    assert analyze_shop(**{"README.md": "docker run me/shop $(pwd) <name>\n"}).command is None


def test_new_volume_directory_belongs_to_image_user() -> None:
    build = analyze_shop("WORKDIR /srv\nUSER 1000\nENV DATA=/kept/shop.db\n").build
    assert build
    assert build.dockerfile is None
    assert (build.dockerfile_inline or "").endswith("\nWORKDIR /kept\nWORKDIR /srv\n")
    existing = analyze_shop("USER 1000\nRUN mkdir /data\n").build
    assert existing
    assert existing.dockerfile == "Dockerfile"


def test_image_volumes_add_to_compose_volumes() -> None:
    compose = "services: {shop: {build: ., ports: ['80:7000'], volumes: ['a:/other']}}\nvolumes: {a: }\n"
    assert volume_paths(analyze_shop("VOLUME /kept /other/inner\n", **{"compose.yaml": compose})) == [
        "/other",
        "/kept",
    ]


def test_http_ports_come_first() -> None:
    ports = analyze_shop("EXPOSE 22 3000\n").ports
    assert [(port.port, port.publish) for port in ports] == [(3000, "auto"), (22, "no")]


def test_readme_port_comes_first() -> None:
    ports = analyze_shop("EXPOSE 9090 8025\n", **{"README.md": "Then open http://localhost:8025.\n"}).ports
    assert [port.port for port in ports] == [8025, 9090]


def test_image_env_overrides_code_default() -> None:
    rocket = {
        "Cargo.toml": '[package]\nname = "shop"\n[dependencies]\nrocket = "0.5"\n',
        "src/main.rs": "fn main() {}",
    }
    files = {**rocket, "Dockerfile": "FROM rust\nENV ROCKET_PORT=80\nEXPOSE 80\nCMD shop\n"}
    (shop,) = analyze(InMemorySourceTree(files)).components
    assert "ROCKET_PORT" not in {variable.name for variable in shop.env if variable.value}
