"""The format check of the data directory."""

from pathlib import Path

import pytest

from iarnet.errors import InvalidConfig
from workers.process import data_directory


def test_new_directory_is_marked_and_can_be_reopened(tmp_path: Path) -> None:
    (tmp_path / "config.yaml").write_text("")
    for _ in range(2):
        with data_directory.lock_data_directory(tmp_path):
            assert (tmp_path / "format").read_text().strip() == data_directory.DATA_FORMAT


@pytest.mark.parametrize("files", [{"node.lock": "17", "iarnet.db": "rows"}, {"format": "99"}], ids=["old", "new"])
def test_directory_of_another_format_is_rejected_untouched(tmp_path: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (tmp_path / name).write_text(text)
    with (
        pytest.raises(InvalidConfig, match="incompatible version") as raised,
        data_directory.lock_data_directory(tmp_path),
    ):
        pass
    assert raised.value.where == str(tmp_path)
    assert {path.name: path.read_text() for path in tmp_path.iterdir()} == files
