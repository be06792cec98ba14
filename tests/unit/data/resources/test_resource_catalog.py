"""Loading type files and plugins."""

from pathlib import Path

import pytest

from iarnet.data.resources.catalog import load_catalog
from iarnet.errors import InvalidConfig


def test_files_extend_built_in_and_earlier_types(tmp_path: Path) -> None:
    (tmp_path / "1.yaml").write_text("name: gis\nextends: postgres\n")
    (tmp_path / "2.yml").write_text("name: maps\nextends: gis\n")
    (tmp_path / "notes.txt").write_text("not a type")
    catalog = load_catalog(tmp_path, ())
    assert catalog.types["maps"].backup == catalog.types["postgres"].backup
    assert [catalog.get_kind(name) for name in ("maps", "gpu", "external")] == ["template", "capacity", "external"]


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("name: redis\nextends: postgres\n", "already exists"),
        ("name: gpu\nextends: postgres\n", "already exists"),
        ("name: gis\nextends: cpu\n", "no type 'cpu'"),
    ],
)
def test_invalid_file_is_named(tmp_path: Path, text: str, problem: str) -> None:
    (tmp_path / "type.yaml").write_text(text)
    with pytest.raises(InvalidConfig, match=problem) as raised:
        load_catalog(tmp_path, ())
    assert "type.yaml" in raised.value.where


def test_missing_directory_is_refused(tmp_path: Path) -> None:
    with pytest.raises(InvalidConfig, match="Cannot read"):
        load_catalog(tmp_path / "missing", ())


@pytest.mark.parametrize(
    ("reference", "problem"),
    [("nowhere:Plugin", "ModuleNotFoundError"), ("builtins:object", "ResourceType"), ("faulty:Plugin", "def health")],
)
def test_invalid_plugin_is_refused(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, reference: str, problem: str
) -> None:
    (tmp_path / "faulty.py").write_text(
        "from iarnet.models.resource_type import ResourceType\n"
        "class Plugin:\n"
        "    type = ResourceType(name='faulty')\n"
        "    async def deploy(self, resource): ...\n"
        "    def health(self, resource): ...\n"
    )
    monkeypatch.syspath_prepend(tmp_path)
    with pytest.raises(InvalidConfig, match=problem):
        load_catalog(None, [reference])
