"""Files that people make from a sample by the instructions are there without them."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.memory import MemoryTree


def steps(files: dict[str, str]) -> list[str]:
    web = analyze(MemoryTree({"index.php": "<?php", **files})).components[0]
    recipe = (web.build and web.build.dockerfile_inline) or ""
    return [line for line in recipe.splitlines() if line.startswith("RUN cp ")]


@pytest.mark.parametrize(
    "said",
    [
        "Copy `config-dist.php` to `data/config.php` and edit it to your needs.",
        "<li>Rename the file <code>config-dist.php</code> to <code>data/config.php</code>.</li>",
        "Copy [`config-dist.php`](https://git.example.org/a/config-dist.php) to `data/config.php`.",
        "    cp -i config-dist.php data/config.php\n",
    ],
)
def test_a_sample_becomes_what_it_is_a_sample_of(said: str) -> None:
    made = steps({"config-dist.php": "<?php", "data/.htaccess": "", "README.md": said})
    assert made == ["RUN cp config-dist.php data/config.php && chown 33 data/config.php"]


@pytest.mark.parametrize(
    "said",
    [
        "Copy `.env.example` to `.env`.",
        "Copy `missing.sample.php` to `config.php`.",
        "Copy `config-dist.php` to `index.php`.",
        "Copy `config-dist.php` to `/etc/notes/config.php`.",
        "Copy the default settings to another file.",
    ],
)
def test_nothing_else_is_copied(said: str) -> None:
    assert steps({"config-dist.php": "<?php", ".env.example": "A=1", "README.md": said}) == []
