"""Selection of the env file that supplies the `${NAME}` variables of a Compose project."""

import re
from collections.abc import Mapping
from posixpath import dirname, join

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


def load_compose_variables(files: RepoFiles, path: str, variables: Mapping[str, str]) -> dict[str, str]:
    """Return the committed interpolation variables for the Compose file at `path`. They can refer to `variables`.

    They come from `.env` if it exists. Otherwise they come from a sample of it, which users would copy before
    starting, or from the only `env_file` that the services name, which users would pass on the command line.
    """
    directory, text = dirname(path), (files.text(path) or "")[:100_000]
    if (dotenv := read_env_file(files, join(directory, ".env"), variables)) is not None:
        return dotenv
    sample_names = [
        f"{form}{suffix}" for suffix in ENV_EXAMPLE_SUFFIXES for form in (".env.", "env.", ".env-", ".env_")
    ]
    env_files = set(_ENV_FILE_KEY.findall(text))
    candidates = (
        read_env_file(files, join(directory, name), variables)
        for name in (*sample_names, *(env_files if len(env_files) == 1 else ()))
    )
    sample = next((values for values in candidates if values), None) or _best_sample(files, directory, text)
    # A sample NODE_ENV is for development, where assets are built into a mounted directory. If the Compose file
    # defaults to production, keep that default, because the image includes the assets.
    return {
        name: value for name, value in sample.items() if name != "NODE_ENV" or not _PRODUCTION_BY_DEFAULT.search(text)
    }


def _best_sample(files: RepoFiles, directory: str, text: str) -> dict[str, str]:
    """Return the sample (`sample.env`, `env-example-mysql`) that defines the most referenced variables."""
    referenced = set(_VARIABLE_REFERENCE.findall(text))
    paths = (
        join(directory, name) for name in sorted(list_file_names(files, directory or ".")) if _SAMPLE.fullmatch(name)
    )
    values = (read_env_file(files, path, {}) or {} for path in paths)
    return max(values, key=lambda sample_values: len(referenced & sample_values.keys()), default={})
