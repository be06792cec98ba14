"""The commands that find and keep the files in the working directory of a task's pod, run in a local directory."""

import subprocess
from collections.abc import Sequence
from pathlib import Path

from iarnet.providers.kubernetes import task_workdir as workdir

_MOUNTS = [
    {"name": "outputs", "mountPath": "/usr/lib/app", "subPath": "data"},
    {"name": "shared-0", "mountPath": "/usr/lib/app/dataset"},
]
_POD = {"spec": {"containers": [{"volumeMounts": _MOUNTS}]}}
_IMAGE = "mkdir -p data/src data/old data/tidy; cd data; touch src/same src/edited old/file tidy/gone"
_TASK = """
cd data; echo b > src/edited; mv old moved; rm tidy/gone
mkdir -p dataset empty node_modules/a .cache file/below ../outputs/directory
touch node_modules/a/b .cache/a 'a b' ./-n directory ../outputs/file "$(printf 'x\\377\\ny')"
"""


def test_only_written_files_are_added_and_a_repetition_adds_nothing(tmp_path: Path) -> None:
    def run(command: Sequence[str], stdin: bytes = b"") -> bytes:
        words = [each.replace(workdir.VOLUME_PATH, str(tmp_path)) for each in command]
        return subprocess.run(words, input=stdin, cwd=tmp_path, stdout=subprocess.PIPE, check=True).stdout

    def select() -> list[str]:
        return workdir.select_written_paths(_POD, run(workdir.READ_INDEX_COMMAND), run(workdir.LIST_COMMAND))

    for command in (("sh", "-ec", _IMAGE), workdir.INDEX_COMMAND, ("sh", "-ec", _TASK)):
        run(command)
    paths = select()
    assert paths == ["/-n", "/a b", "/empty/", "/moved/file", "/src/edited", "/x\udcff\ny"]
    run(workdir.ADD_COMMAND, "\0".join(paths).encode(errors="surrogateescape"))
    assert ((tmp_path / "outputs/src/edited").read_text(), select()) == ("b\n", [])
