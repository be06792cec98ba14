"""Selection of the env file that supplies the `${NAME}` variables of a Compose project."""

import re
from collections.abc import Mapping
from posixpath import dirname, join
from typing import NamedTuple

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.declarations.interpolation import read_env_file
from iarnet.analysis.ecosystems.manifests import list_file_names
from iarnet.analysis.env_examples import ENV_EXAMPLE_SUFFIXES

_ENV_FILE_KEY = re.compile(
    r"\benv_file:\s{0,40}(?:-\s{1,9})?[\"']?(?:\./)?([\w.-]{1,80})[\"']?[ \t]{0,9}$", re.MULTILINE
)
_VARIABLE_REFERENCE = re.compile(r"\$\{?([A-Za-z_]\w{0,80})")
_SAMPLE = re.compile(
    r"\.?env[._-](?:[\w-]{1,40}[._-])?(?:example|sample|template)(?:[._-][\w-]{1,40})?|(?:example|sample|template)\.env"
)
_PRODUCTION_BY_DEFAULT = re.compile(r"\$\{NODE_ENV:?-production\}")


class CommittedVariables(NamedTuple):
    """Interpolation variables from the repository. `sample` is the path of their file if that is only a sample."""

    values: Mapping[str, str]
    sample: str = ""


def load_compose_variables(files: RepoFiles, path: str, variables: Mapping[str, str]) -> CommittedVariables:
    """Return the committed interpolation variables for the Compose file at `path`. They can refer to `variables`.

    They come from `.env` if it exists. Otherwise they come from a sample of it, which users would copy before
    starting, or from the only `env_file` that the services name, which users would pass on the command line.
    """
    directory, text = dirname(path), (files.text(path) or "")[:100_000]
    if (dotenv := read_env_file(files, join(directory, ".env"), variables)) is not None:
        return CommittedVariables(dotenv)
    sample_names = [
        f"{form}{suffix}" for suffix in ENV_EXAMPLE_SUFFIXES for form in (".env.", "env.", ".env-", ".env_")
    ]
    env_files = set(_ENV_FILE_KEY.findall(text))
    candidates = (
        (name, read_env_file(files, join(directory, name), variables) or {})
        for name in (*sample_names, *(env_files if len(env_files) == 1 else ()))
    )
    source, values = next((each for each in candidates if each[1]), None) or _best_sample(files, directory, text)
    is_sample = source in sample_names or _SAMPLE.fullmatch(source)
    # A sample NODE_ENV is for development, where assets are built into a mounted directory. If the Compose file
    # defaults to production, keep that default, because the image includes the assets.
    if _PRODUCTION_BY_DEFAULT.search(text):
        values.pop("NODE_ENV", None)
    return CommittedVariables(values, join(directory, source) if is_sample else "")


def _best_sample(files: RepoFiles, directory: str, text: str) -> tuple[str, dict[str, str]]:
    """Return the name and values of the sample (`sample.env`) that defines the most referenced variables."""
    referenced = set(_VARIABLE_REFERENCE.findall(text))
    names = (name for name in sorted(list_file_names(files, directory or ".")) if _SAMPLE.fullmatch(name))
    samples = ((name, read_env_file(files, join(directory, name), {}) or {}) for name in names)
    return max(samples, key=lambda sample: len(referenced & sample[1].keys()), default=("", {}))
