"""Support for `.env`, which users create from an example and which is never committed.

The example lists the project's environment variables, and some programs exit if the file is missing.
"""

from posixpath import dirname, join, normpath, relpath

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import FieldEvidence, RepoFiles
from iarnet.analysis.declarations.dockerfile.stages import read_image_workdir
from iarnet.analysis.env_examples import is_usable_env_value, read_env_example
from iarnet.models.component import EnvVar
from iarnet.models.container import MAX_FILE_BYTES, ContainerFile

_SOURCE_SUFFIXES = (".go", ".rs", ".py", ".js", ".ts", ".java", ".kt", ".cs")
_QUOTED_ENV_NAME = r"[\"'`]((?!NODE_ENV)[A-Z][A-Z0-9]{0,40}(?:_[A-Z0-9]{1,40}){1,9})[\"'`]"
_COMPILED_SUFFIXES = (".go", ".rs", ".java", ".kt", ".properties")
_DOTENV_USE = r"[dD]otenv|(?:\"|file:)(?:\./)?(?:\.|(app\.))env\b|\bSetConfigName\(\"(app)\""
"""A sign that a compiled program loads `.env`, or else Viper's customary `app.env`."""

_ENV_FILE_OPTION = (
    r"\"(?:start|prod)[\w:-]{0,40}\"\s{0,9}:\s{0,9}\"[^\"\n]{0,200}"
    r"(?:--env-file[= ]|\benv-cmd (?:-f|--file) )([\w./-]{1,80})"
)
"""An env file named in a start script. Node and `env-cmd` exit if it is missing."""


def record_dotenv_variables(files: RepoFiles, app: AppDraft) -> None:
    """Record each variable of the example file whose name appears as a string in the code.

    This catches variables that are read through a project's own helper function.
    """
    for draft in app.drafts:
        if draft.profile is None or draft.root is None:
            continue
        path, examples = read_env_example(files, draft)
        unknown = examples.keys() - draft.env_reads.keys() - draft.env.keys()
        in_source = (
            {match.groups[0] for match in files.grep(_QUOTED_ENV_NAME, draft.root, _SOURCE_SUFFIXES)}
            if unknown
            else set()
        )
        for name in sorted(unknown & in_source):
            draft.env_reads[name] = EnvVar(name=name, required=is_usable_env_value(name, examples[name]))
            draft.add_evidence(FieldEvidence(f"env.{name}", "", path, confidence=0.7), "dotenv")


def add_dotenv_file(files: RepoFiles, app: AppDraft) -> None:
    """Add a `.env` file for programs that fail without one. Environment variables take precedence over its values."""
    for draft in app.drafts:
        build = draft.build
        if build is None or draft.profile is None or draft.root is None:
            continue
        uses = files.grep(_DOTENV_USE, draft.root, _COMPILED_SUFFIXES, literals=("env", "SetConfigName"))
        for name in sorted({"app.env" if any(use.groups) else ".env" for use in uses}):
            is_other_format = name == "app.env" and not any(files.grep(r'"(?:app\.)?env"', draft.root, (".go",)))
            if draft.profile.ecosystem in ("go", "rust", "java") and not is_other_format:
                directory = draft.facts.get("working_dir") or read_image_workdir(files, build) or "/"
                text = _format_dotenv(files, draft)
                file = ContainerFile(name=name.replace(".", "dot"), path=join(directory, name), value=text)
                if all(each.path != file.path for each in draft.facts.get("files", ())):
                    draft.add_file(file)
        script = next(iter(files.grep(_ENV_FILE_OPTION, draft.root, ("package.json",))), None)
        name = normpath(join(dirname(script.path), script.groups[0])) if script else ""
        if script and not name.startswith("..") and not files.exists(name):
            subdirectory = relpath(draft.root, build.context) if build.dockerfile_inline else ""
            directory = draft.facts.get("working_dir") or join(read_image_workdir(files, build) or "/", subdirectory)
            draft.add_file(ContainerFile(name="dotenv", path=normpath(join(directory, script.groups[0])), value=""))


def _format_dotenv(files: RepoFiles, draft: ComponentDraft) -> str:
    """Return the text of the env file or its example. Viper decodes only the variables that the file names."""
    path, values = read_env_example(files, draft)
    text = (files.text(path) or "") if path else ""
    if "github.com/spf13/viper" in draft.dependencies:
        text += "".join(f"\n{name}=" for name in sorted(draft.env.keys() - values.keys()) if draft.has_env(name))
    return text if len(text.encode()) <= MAX_FILE_BYTES else ""
