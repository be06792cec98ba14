"""The source of a task on the command line: a directory, which is uploaded, or a Git URL."""

import os
import re
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated

import typer

from iarnet.cli.arguments import CredentialOption, RefOption
from iarnet.cli.checkout import is_bare_repository
from iarnet.cli.directory_links import DIRECTORY_URL_PREFIX
from iarnet.cli.session import CliSession
from iarnet.cli.task_fields import SpecFields
from iarnet.errors import InvalidInput, NotFound

_GIT_URL = re.compile(r"[a-z+]+://|git@(?!sha256:)")


@dataclass(frozen=True, kw_only=True)
class SourceOptions:
    """Each field is an option of the commands that are decorated with `expand_options`."""

    ref: RefOption = ""
    credential: CredentialOption = None
    subdir: Annotated[str, typer.Option(metavar="DIR", help="Directory of the repository to build.")] = ""

    def apply(self, session: CliSession, spec: SpecFields, output: Path | None = None) -> SpecFields:
        """Return a spec in which a directory or a Git URL has moved from `image` to `source`. See `read_source`."""
        # Optional key: a spec has only the fields that the user set.
        image = spec.get("image") or ""
        is_source = image.startswith((".", "/", "~")) or os.path.isabs(image) or is_git_url(image)
        # Optional key: the default type is `container`.
        if is_source and spec.get("type", "container") == "container":
            return spec | {"image": "", "source": self.read_source(session, image, session.cwd, output)}
        if not (given := {name: value for name, value in vars(self).items() if value}):
            return spec
        # Optional key: a spec with an image has no source.
        if not spec.get("source"):
            hint = "Name a Git URL in place of the image, or omit the option."
            raise InvalidInput(f"--{min(given)} applies only to a source.", where=f"--{min(given)}", hint=hint)
        return spec | {"source": spec["source"] | given}

    def read_source(self, session: CliSession, text: str, base: Path, output: Path | None = None) -> SpecFields:
        """Return the `source` for a Git URL, or for a directory relative to `base`, which is uploaded.

        With a ref, a directory stands for its Git repository, as for `iarnet deploy`. The files that are
        downloaded to `output` are left out of later uploads.

        Raises:
            NotFound: There is no such directory.
            IarnetError: As `upload_directory`.
        """
        if is_git_url(text):
            return {"url": text, **vars(self)}
        root = _require_directory(base / os.path.expanduser(text), text)
        if self.ref or self.credential or is_bare_repository(root):
            return {"url": f"file://{root}", **vars(self)}
        # Imported lazily: a task with an image needs neither.
        from iarnet.cli.directory_files import mark_output_directory
        from iarnet.cli.directory_upload import upload_directory

        root = _require_directory(root / self.subdir, self.subdir)
        if output:
            mark_output_directory(output, root)
        commit = upload_directory(session, session.client, root, is_task=True)
        return {"url": DIRECTORY_URL_PREFIX + re.sub(r"[^A-Za-z0-9_.-]+", "-", root.name), "ref": commit}


def is_git_url(text: str) -> bool:
    """Return whether an argument is a Git URL. No image name has a scheme, or `@` before anything but a digest."""
    return _GIT_URL.match(text) is not None


def _require_directory(path: Path, text: str) -> Path:
    if not os.path.isdir(path):
        hint = "Name the directory of the code and then the command, as in `iarnet run . python train.py`."
        raise NotFound(f"{text} is not a directory.", where=text, hint=hint)
    return path.resolve()
