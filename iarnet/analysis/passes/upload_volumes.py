"""Volumes for upload directories next to the code, whose content each new image would otherwise lose.

PocketBase's data directory is handled the same way.
"""

import re
from posixpath import dirname, join, normpath, relpath

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import FieldEvidence, RepoFiles
from iarnet.analysis.component_names import split_into_word_set
from iarnet.analysis.ecosystems.manifests import find_regex_matches, has_regex_match, join_path, list_source_files

_SOURCE_SUFFIXES = {
    "javascript": (".js", ".mjs", ".cjs", ".ts"),
    "typescript": (".js", ".mjs", ".ts"),
    "php": (".php",),
    "python": (".py",),
}
_UPLOAD_HANDLER = re.compile(r"\bmulter\b|\bdiskStorage\b|express-fileupload|\bformidable\b|\bmove_uploaded_file\(")
_UPLOAD_HANDLER_LITERALS = ("multer", "diskStorage", "upload", "formidable")
"""Every match contains one of these. Testing for them first is much faster than running the regex on every file."""
_LARAVEL_STORE_CALL = re.compile(r"->store(?:As|Publicly)?\(|\bStorage::")
_LARAVEL_STORAGE = "storage/app"
"""Laravel's storage directory. Part of it is served through a symlink that users normally create by hand."""
_LARAVEL_LINK_COMMAND = " && { [ -e public/storage ] || ln -s ../storage/app/public public/storage; }"
_UPLOADS_PATH = re.compile(r"[\"'`/](?:\.{0,2}/){0,4}((?:[\w-]{1,40}/){0,3}uploads)(?=[/\"'`])")
_PHP_TARGET_DIR = re.compile(r"[\"'](?:\.{0,2}/){0,4}((?:[\w-]{1,40}/){0,3}[\w-]{1,40})/(?=[\"'$])")
"""A directory that PHP code prepends to a file name: `"../profile_img/" . $name` or `"photos/$name"`."""
_PYTHON_UPLOAD_SETTING = re.compile(
    r"\b(?:MEDIA_ROOT|UPLOAD_FOLDER)\b(?:[\"']\])?(?:: ?\w{1,20})?\s{0,9}=\s{0,9}([^\n]{1,200})"
)
"""The upload directory setting of Django, and the one from the Flask documentation."""
_ENV_LOOKUP = re.compile(r"\b(?:get|getattr|getenv|env|str|config)\(|\benviron\[")
_PATH_LITERAL = re.compile(r"(?<![tvrg]\()(?<!\[)[\"']([^\"'\s]{1,100})[\"']")
"""A string literal, unless it is the name of a variable being looked up."""
_RELATIVE_TO_FILE = re.compile(r"\broot_path\b|\((?:os\.path\.)?dirname\(__file__\)")
_ASSET_DIRS = split_into_word_set("assets css files fonts images img includes js pictures public static")
"""Directories for the site's own assets, which ship with each image."""
_FILE_FIELD = re.compile(r"\bmodels\.(?:File|Image)Field\(((?:[^()]|\([^()]{0,200}\)){0,500})\)")
_UPLOAD_TO = re.compile(r"upload_to ?= ?[\"']([\w-]{1,40})[/\"']")
_MEDIA_ROOT = r"^\s{0,40}MEDIA_ROOT\b"
_MODELS_PATH = re.compile(r"(?:^|/)models(?:\.py$|/)")
_CHANGED_DIRECTORY = re.compile(r"(?:^cd |--chdir[ =])([\w./-]{1,100})")
_WORKDIR = re.compile(r"^WORKDIR (\S+)$", re.MULTILINE)


def persist_upload_dirs(files: RepoFiles, app: AppDraft) -> None:
    """Add a volume for each upload directory of a server with a generated image."""
    for draft in app.drafts:
        workdirs, user = _WORKDIR.findall(draft.generated_dockerfile), draft.user
        if draft.profile is None or draft.kind not in ("web", "api") or not workdirs or not user:
            continue
        if directories := _upload_directories(files, draft):
            arguments = " ".join(directories)
            linked = _LARAVEL_LINK_COMMAND if _LARAVEL_STORAGE in directories else ""
            draft.add_build_step(f"RUN mkdir -p {arguments} && chown -R {user} {arguments}{linked}")
            for name in directories:
                draft.add_volume(f"{workdirs[-1]}/{name}", name.replace("/", "-"))
                draft.data_dirs.add(f"{workdirs[-1]}/{name}")
        if draft.facts.get("framework") == "django" and "django-storages" not in draft.dependencies:
            _persist_file_fields(files, draft, workdirs[-1])


def _persist_file_fields(files: RepoFiles, draft: ComponentDraft, workdir: str) -> None:
    """Add seeded volumes for Django's uploads, which are stored among the code if `MEDIA_ROOT` is not set.

    Setting it would hide existing files. The names are those that planning gives to such volumes (decision 0293).
    """
    root = draft.root or "."
    if any(files.grep(_MEDIA_ROOT, root, (".py",), literals=("MEDIA_ROOT",))):
        return
    texts = {p: files.text(p) or "" for p in files.find_by_suffix((".py",), root) if _MODELS_PATH.search(p)}
    changed = _CHANGED_DIRECTORY.search(str(draft.facts.get("start_command")))
    base = join(workdir, changed[1] if changed else "")
    fields = ((field[1], path) for path, text in texts.items() for field in find_regex_matches(_FILE_FIELD, text))
    found = {normpath(join(base, *_UPLOAD_TO.findall(text)[:1])): p for text, p in fields if "storage" not in text}
    for directory in sorted(found)[:20]:
        if draft.add_volume(directory, directory[1:].replace("/", "-").lower()[-36:]):
            draft.facts["volumes"] = (*draft.volumes[:-1], draft.volumes[-1].model_copy(update={"seed": "directory"}))
            draft.add_evidence(FieldEvidence("volumes", directory, found[directory]), "upload_volumes")


def _upload_directories(files: RepoFiles, draft: ComponentDraft) -> list[str]:
    """Return the upload directories, relative to the working directory."""
    suffixes = _SOURCE_SUFFIXES.get(str(draft.facts.get("language")), ())
    laravel = draft.facts.get("framework") == "laravel"
    found = dict(find_rails_storage_dir(files, draft))
    for path in list_source_files(files, draft.root or ".", suffixes, ("package.json", "composer.json")):
        text = files.text(path) or ""
        if any(literal in text for literal in _UPLOAD_HANDLER_LITERALS) and has_regex_match(_UPLOAD_HANDLER, text):
            found |= dict.fromkeys(_UPLOADS_PATH.findall(text[:200000]), path)
        if suffixes == _SOURCE_SUFFIXES["python"]:
            configured = [
                _evaluate_path(setting[1], *_base_directories(files, draft, path))
                for setting in find_regex_matches(_PYTHON_UPLOAD_SETTING, text)
            ]
            found |= {name: path for name in configured if name}
        if "move_uploaded_file(" in text:
            moved = _PHP_TARGET_DIR.findall(text[:200000])
            found |= {name: path for name in moved if _is_upload_target(files, join_path(draft.root or ".", name))}
        if laravel and has_regex_match(_LARAVEL_STORE_CALL, text):
            found.setdefault(_LARAVEL_STORAGE, path)
    if draft.facts.get("framework") == "pocketbase":
        found["pb_data"] = "go.mod"
    for name, path in found.items():
        draft.add_evidence(FieldEvidence("volumes", name, path), "upload_volumes")
    return [name for name in sorted(found) if not any(name.startswith(f"{other}/") for other in found)][:5]


def find_rails_storage_dir(files: RepoFiles, draft: ComponentDraft) -> dict[str, str]:
    """Map a Rails project's storage directory to the file that configures it; empty for other projects.

    The directory holds uploads and, since Rails 8, SQLite databases.
    """
    path = join_path(draft.root or ".", "config/storage.yml")
    return {"storage": path} if draft.facts.get("framework") == "rails" and files.exists(path) else {}


def _base_directories(files: RepoFiles, draft: ComponentDraft, path: str) -> tuple[str, str]:
    """Return the directory of the nearest `manage.py` and that of the file, both relative to the component root."""
    root, directory = draft.root or ".", dirname(path)
    while directory and not files.exists(join_path(directory, "manage.py")):
        directory = dirname(directory)
    return relpath(directory or root, root), relpath(dirname(path) or ".", root)


def _evaluate_path(expression: str, project_dir: str, file_dir: str) -> str:
    """Evaluate a path expression such as `os.path.join(BASE_DIR, "media")` relative to the working directory.

    An environment lookup evaluates to its default. The result is `""` for an unsupported expression.
    """
    parts = [part for part in _PATH_LITERAL.findall(expression) if part.strip("/")]
    parts = parts[-1:] if _ENV_LOOKUP.search(expression) else parts
    path = normpath("/".join([file_dir if _RELATIVE_TO_FILE.search(expression) else project_dir, *parts]))
    return path if parts and not parts[0].startswith("/") and not path.startswith("..") else ""


def _is_upload_target(files: RepoFiles, directory: str) -> bool:
    """Return whether a directory exists and holds neither code nor the site's own assets."""
    shipped = directory.rpartition("/")[2].lower() in _ASSET_DIRS
    return (
        not shipped
        and files.has_prefix(f"{directory}/")
        and not files.find_by_suffix((".php", ".js", ".css"), directory)
    )
