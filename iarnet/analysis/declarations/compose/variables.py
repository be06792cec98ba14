"""What `${NAME}` in a compose file stands for: what whoever starts it has given, as far as the repository says."""

import re
from posixpath import dirname, join

from iarnet.analysis.base import Files
from iarnet.analysis.declarations.variables import env_file
from iarnet.analysis.ecosystems.manifests import names
from iarnet.analysis.samples import EXAMPLES

_TOLD = re.compile(r"\benv_file:\s{0,40}(?:-\s{1,9})?[\"']?(?:\./)?([\w.-]{1,80})[\"']?[ \t]{0,9}$", re.MULTILINE)
_ASKED = re.compile(r"\$\{?([A-Za-z_]\w{0,80})")
_SAMPLE = re.compile(
    r"\.?env[._-](?:[\w-]{1,40}[._-])?(?:example|sample|template)(?:[._-][\w-]{1,40})?|(?:example|sample|template)\.env"
)
_WITH_PAGES = re.compile(r"\$\{NODE_ENV:?-production\}")


def variables(files: Files, path: str) -> dict[str, str]:
    """Those of `.env`; where there is only an example of it, nothing runs until somebody copies that. Else those of
    the one file that all services have, which whoever starts it names."""
    folder, text = dirname(path), (files.text(path) or "")[:100_000]
    if (own := env_file(files, join(folder, ".env"), {})) is not None:
        return own
    usual = [f"{form}{each}" for each in EXAMPLES for form in (".env.", "env.", ".env-", ".env_")]
    told = set(_TOLD.findall(text))
    known = (env_file(files, join(folder, name), {}) for name in (*usual, *(told if len(told) == 1 else ())))
    sample = next((given for given in known if given), None) or _fullest(files, folder, text)
    # Developers have their pages made beside the program, into a folder that is mounted. Others have what the file
    # says without them, and an image brings the pages.
    return {name: value for name, value in sample.items() if name != "NODE_ENV" or not _WITH_PAGES.search(text)}


def _fullest(files: Files, folder: str, text: str) -> dict[str, str]:
    """Of samples with other names (`sample.env`, `env-example-mysql`) the one that says most of what is asked."""
    asked = set(_ASKED.findall(text))
    paths = (join(folder, name) for name in sorted(names(files, folder or ".")) if _SAMPLE.fullmatch(name))
    given = (env_file(files, path, {}) or {} for path in paths)
    return max(given, key=lambda one: len(asked & one.keys()), default={})
