"""Sample configuration files are copied as the documentation instructs."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree


def copy_steps(files: dict[str, str]) -> list[str]:
    web = analyze(InMemorySourceTree({"index.php": "<?php", **files})).components[0]
    dockerfile = (web.build and web.build.dockerfile_inline) or ""
    return [line for line in dockerfile.splitlines() if line.startswith("RUN cp ")]


@pytest.mark.parametrize(
    "readme",
    [
        "Copy `config-dist.php` to `data/config.php` and edit it to your needs.",
        "<li>Rename the file <code>config-dist.php</code> to <code>data/config.php</code>.</li>",
        "Copy [`config-dist.php`](https://git.example.org/a/config-dist.php) to `data/config.php`.",
        "    cp -i config-dist.php data/config.php\n",
    ],
)
def test_copies_documented_sample(readme: str) -> None:
    found = copy_steps({"config-dist.php": "<?php", "data/.htaccess": "", "README.md": readme})
    assert found == ["RUN cp config-dist.php data/config.php && chown 33 data/config.php"]


@pytest.mark.parametrize(
    "readme",
    [
        "Copy `.env.example` to `.env`.",
        "Copy `missing.sample.php` to `config.php`.",
        "Copy `config-dist.php` to `index.php`.",
        "Copy `config-dist.php` to `/etc/notes/config.php`.",
        "Copy the default settings to another file.",
    ],
)
def test_nothing_else_is_copied(readme: str) -> None:
    assert copy_steps({"config-dist.php": "<?php", ".env.example": "A=1", "README.md": readme}) == []
