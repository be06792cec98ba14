"""The base images that can be substituted, and the host files that go into each substitute."""

import re
import shutil
import subprocess
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path

CA_BUNDLE = Path("/etc/ssl/certs/ca-certificates.crt")
MOZILLA = Path("/usr/share/ca-certificates/mozilla")

Files = list[tuple[Path | str, str]]  # (host path or literal text, path in the build context)


@dataclass(frozen=True)
class Image:
    """A build directory under `images/` and the tags that it provides. The first tag is pulled if possible.

    `context_files` returns a version string and the host files that the Dockerfile copies. `exact` marks an image
    whose software matches its tags, so it is never rebuilt.
    """

    folder: str
    tags: tuple[str, ...]
    base: str | None = "debian"
    core: bool = True
    context_files: Callable[[], tuple[str, Files]] = lambda: ("", [])
    exact: bool = False


def collect_certificates() -> tuple[str, Files]:
    """Collect the CA certificates that this host trusts beyond Debian's, so that builds reach the same mirrors."""
    usual = {file.read_text().strip() for file in MOZILLA.glob("*.crt")}
    blocks = re.findall("-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----", _read_text(CA_BUNDLE), re.DOTALL)
    extra = sorted(set(blocks) - usual)
    files: Files = [("Certificates that the building machine trusts.\n", "certificates/README")]
    files += [(f"{block}\n", f"certificates/host-{number:02}.crt") for number, block in enumerate(extra)]
    return "".join(extra), files


def collect_busybox() -> tuple[str, Files]:
    """Collect the static BusyBox binary."""
    path = Path(shutil.which("busybox") or "/bin/busybox")
    return str(path.stat().st_size if path.exists() else 0), [(path, "busybox")]


def collect_node() -> tuple[str, Files]:
    """Collect this host's Node and npm. Without them the Dockerfile installs Debian's."""
    files: Files = [("Copied from the building machine.\n", "tree/README")]
    if not shutil.which("node"):
        return "", files
    executable = Path(_run("node", "-p", "process.execPath"))
    modules = executable.parent.parent / "lib" / "node_modules"
    present = [name for name in ("npm", "corepack") if (modules / name).is_dir()]
    files += [(executable, "tree/bin/node"), *((modules / name, f"tree/lib/node_modules/{name}") for name in present)]
    return _run("node", "--version"), files


def collect_go() -> tuple[str, Files]:
    """Collect this host's Go toolchain. Without it the Dockerfile installs Debian's much older one."""
    files: Files = [("Copied from the building machine.\n", "tree/README")]
    if not shutil.which("go"):
        return "", files
    return _run("go", "env", "GOVERSION"), [*files, (Path(_run("go", "env", "GOROOT")), "tree/go")]


def collect_rust() -> tuple[str, Files]:
    """Collect this host's Rust toolchain. Without it the Dockerfile installs Debian's much older one."""
    files: Files = [("Copied from the building machine.\n", "tree/README")]
    if not shutil.which("rustc"):
        return "", files
    root = Path(_run("rustc", "--print", "sysroot"))
    programs: Files = [(root / "bin" / name, f"tree/bin/{name}") for name in ("cargo", "rustc")]
    return _run("rustc", "--version"), [*files, *programs, (root / "lib", "tree/lib")]


def collect_micromamba() -> tuple[str, Files]:
    """Collect the micromamba binary."""
    return "", [(Path(shutil.which("micromamba") or ""), "micromamba")]


def _conda_image(folder: str, tags: tuple[str, ...], *packages: str) -> Image:
    """Describe an image with conda-forge packages in the versions that its tags name."""
    package_list = "".join(f"{package}\n" for package in packages)
    files: Files = [(package_list, "packages.txt")]
    return Image(f"conda-{folder}", tags, base="conda", context_files=lambda: (package_list, files), exact=True)


def _conda_server(folder: str, tags: tuple[str, ...], *packages: str) -> Image:
    """Describe the image of a resource type that only slow tests need. All its tags have the same version."""
    return replace(_conda_image(folder, tags, *packages), core=False, exact=False)


def _tags(name: str, versions: str) -> tuple[str, ...]:
    return tuple(f"{name}:{version}" for version in versions.split())


# The extra tags are those that Dockerfiles use most. All have the same software version, Debian's or this host's. A
# base is listed before the images that need it, and large images before small ones.
IMAGES: tuple[Image, ...] = (
    Image(
        "debian",
        _tags("debian", "bookworm-slim bookworm 12-slim 12 stable-slim latest"),
        base=None,
        context_files=collect_certificates,
    ),
    Image("busybox", _tags("busybox", "stable 1 latest"), base=None, context_files=collect_busybox),
    Image("postgres", _tags("postgres", "15 16 17 15-alpine 16-alpine 17-alpine 15-bookworm 16-bookworm latest")),
    Image(
        "python",
        _tags("python", "3.11-slim 3.10-slim 3.12-slim 3.13-slim 3-slim slim 3.11-slim-bookworm 3.12-slim-bookworm")
        + _tags("python", "3.13-slim-bookworm 3.10 3.11 3.12 3.13 3 3.11-alpine 3.12-alpine 3.13-alpine"),
    ),
    Image("redis", _tags("redis", "7 6 7-alpine 6-alpine alpine 7-bookworm 7.0 7.2 latest")),
    Image(
        "golang",
        _tags("golang", "1 1.26 1.25 1.24 1.23 1.22 1.21 1-bookworm 1.26-bookworm 1.25-bookworm latest 1-alpine")
        + _tags("golang", "1.26-alpine 1.25-alpine 1.24-alpine 1.23-alpine 1.22-alpine 1.21-alpine alpine"),
        context_files=collect_go,
    ),
    Image(
        "node",
        _tags("node", "20-slim 18-slim 22-slim 24-slim lts-slim slim 20-bookworm-slim 22-bookworm-slim")
        + _tags("node", "18 20 22 24 lts 18-alpine 20-alpine 22-alpine 24-alpine lts-alpine alpine"),
        context_files=collect_node,
    ),
    Image("nginx", _tags("nginx", "stable alpine stable-alpine 1-alpine 1.25-alpine 1.27-alpine 1 mainline latest")),
    Image("patroni", ("iarnet-postgres-patroni:15",), base="postgres", core=False),
    Image("temurin-jdk", _tags("eclipse-temurin", "17-jdk 17 17-jdk-jammy 17-jdk-alpine"), core=False),
    Image("temurin-jre", _tags("eclipse-temurin", "17-jre 17-jre-jammy 17-jre-alpine"), core=False),
    Image(
        "maven",
        _tags("maven", "3-eclipse-temurin-17 3.9-eclipse-temurin-17 3.9-eclipse-temurin-17-alpine"),
        base="temurin-jdk",
        core=False,
    ),
    Image("neo4j", _tags("neo4j", "5.26 5"), base="maven", core=False),
    Image("mariadb", _tags("mariadb", "11 10.11 10 lts latest") + _tags("mysql", "8.0 5.7 latest"), core=False),
    Image("rabbitmq", _tags("rabbitmq", "3-management 3 3-management-alpine 3-alpine management latest"), core=False),
    Image("nats", _tags("nats", "2 2-alpine alpine latest"), core=False),
)

CORE_FOLDERS = tuple(image.folder for image in IMAGES if image.core)

# Further languages, needed only by `bench.generated_images`.
TOOLCHAINS = (
    Image("rust", _tags("rust", "1-slim-bookworm 1 slim 1-bookworm"), context_files=collect_rust),
    Image("php", (*_tags("php", "8.2-apache 8.3-apache 8.4-apache 8.2-cli 8.3-cli 8.4-cli"), "composer:2")),
    Image("wildfly", ("quay.io/wildfly/wildfly:30.0.1.Final-jdk17",), base="maven"),
)

if shutil.which("micromamba"):
    IMAGES += (
        Image("conda", ("iarnet-conda:latest",), core=False, context_files=collect_micromamba),
        _conda_server(
            "mongo", _tags("mongo", "7 8 6 5 8.0 7.0 6.0 latest"), "mongodb=7", "mongo-tools=100.13", "nodejs=22"
        ),
        _conda_server("mysql", _tags("mysql", "8 8.4"), "mysql-server=8.4", "mysql-client=8.4"),
        _conda_server(
            "postgres",
            (*_tags("pgvector/pgvector", "pg15 pg16 pg17 pg18"), *_tags("postgres", "18 18-alpine")),
            "postgresql",
            "pgvector",
        ),
        _conda_server("seaweedfs", ("chrislusf/seaweedfs:4.18",), "seaweedfs=4.18"),
        _conda_server("ollama", ("ollama/ollama:0.24.0",), "ollama=0.24.0=cpu*"),
        _conda_server("llama-cpp", ("ghcr.io/ggml-org/llama.cpp:server-b9222",), "llama.cpp=9222=cpu*"),
    )
    TOOLCHAINS += (
        *(
            _conda_image(
                "python", _tags("python", f"{v}-slim {v} {v}-slim-bookworm {v}-alpine"), f"python={v}", "pip"
            )
            for v in ("3.12", "3.13", "3.14")
        ),
        *(
            _conda_image("node", _tags("node", f"{v}-slim {v} {v}-alpine {v}-bookworm-slim"), f"nodejs={v}")
            for v in ("22", "24")
        ),
        *(
            _conda_image("java", _tags("eclipse-temurin", f"{v}-jdk {v} {v}-jre {v}-jre-alpine"), f"openjdk={v}")
            for v in ("21", "25")
        ),
        _conda_image("java", _tags("maven", "3-eclipse-temurin-21 3.9-eclipse-temurin-21"), "openjdk=21", "maven"),
        _conda_image("bun", _tags("oven/bun", "1 latest 1-slim 1-alpine"), "bun"),
    )


def _read_text(path: Path) -> str:
    return path.read_text() if path.exists() else ""


def _run(*argv: str) -> str:
    return subprocess.run(argv, capture_output=True, text=True, timeout=30, check=True).stdout.strip()
