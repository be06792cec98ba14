"""Deployment metadata for Hugging Face Spaces and Streamlit Community Cloud.

https://huggingface.co/docs/hub/spaces-config-reference, https://huggingface.co/docs/hub/spaces-dependencies
"""

import re
import shlex
from dataclasses import dataclass
from posixpath import basename

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems.manifests import join_path, strip_root_prefix
from iarnet.analysis.readme_instructions import read_readme

_FRONT_MATTER = re.compile(r"\A\ufeff?---[ \t]*\r?\n(.{0,5000}?)\n---", re.DOTALL)
_FIELD = re.compile(
    r"^(sdk|sdk_version|app_file|python_version):[ \t]*[\"']?([\w./ -]{1,200}?)[\"' \t\r]*$", re.MULTILINE
)
_PACKAGE = re.compile(r"[a-z0-9][a-z0-9.+-]{1,80}")
_STREAMLIT_OPTIONS = "--server.address 0.0.0.0 --server.port 8501 --server.headless true"


@dataclass(frozen=True)
class HuggingFaceSpace:
    """A Gradio or Streamlit Space. `requirement` is the SDK package, which the platform installs implicitly."""

    sdk: str
    start: str
    requirement: str
    python: str


def read_huggingface_space_config(files: RepoFiles, root: str) -> HuggingFaceSpace | None:
    """Return the Space that the front matter of `README.md` describes, or None."""
    front_matter = _FRONT_MATTER.match(read_readme(files, root)[1])
    fields = dict(_FIELD.findall(front_matter[1])) if front_matter else {}
    sdk, file, version = fields.get("sdk", ""), fields.get("app_file", "app.py"), fields.get("sdk_version", "")
    found = sorted(files.find_by_name((basename(file),), root), key=lambda p: (p != join_path(root, file), len(p)))
    if sdk not in ("gradio", "streamlit") or not found:
        return None
    file = shlex.quote(strip_root_prefix(root, found[0]))
    start = f"python {file}" if sdk == "gradio" else f"streamlit run {file} {_STREAMLIT_OPTIONS}"
    return HuggingFaceSpace(sdk, start, f"{sdk}=={version}" if version else sdk, fields.get("python_version", ""))


def read_apt_packages(files: RepoFiles, root: str) -> tuple[str, ...]:
    """Return the Debian packages listed in `packages.txt`, which both platforms install."""
    lines = (files.text(join_path(root, "packages.txt")) or "")[:10_000].split()
    return tuple(dict.fromkeys(line for line in lines if _PACKAGE.fullmatch(line)))
