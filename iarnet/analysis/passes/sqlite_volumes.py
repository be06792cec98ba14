"""Volumes for SQLite and H2 database files stored next to the code, which each new image would otherwise reset."""

import re
from collections.abc import Iterator
from dataclasses import replace
from posixpath import dirname, join, normpath, relpath

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import FieldEvidence, GrepMatch, RepoFiles
from iarnet.analysis.declarations.dockerfile.stages import find_dockerfile_stage, read_image_workdir
from iarnet.analysis.directory_roles import is_auxiliary_dir
from iarnet.models.component import BuildSpec, Volume
from iarnet.models.edge import Edge
from iarnet.models.release_phase import ReleasePhase

_DEFAULT_MOUNT_PATH = "/data"
_SPRING_CONFIGS = ("application.properties", "application.yml", "application.yaml")
_SOURCE_SUFFIXES = (
    ".py", ".js", ".mjs", ".cjs", ".ts", ".prisma", ".go", ".cs", ".php", "appsettings.json", "database.yml",
    *_SPRING_CONFIGS,
)  # fmt: skip
_CODE_DIR_PREFIX = (
    r"(?:__DIR__|dirname\(__FILE__\)|__dirname)\s?[.+]\s?[\"'`]/|\{(?i:\w{0,20}(?:dir|root|base)\w{0,20})\}/"
)
"""The code directory as a path prefix in PHP, JavaScript and Python."""
_SQLITE_PATH = (
    rf"(?:{_CODE_DIR_PREFIX}|[\"'`]|sqlite3?:(?:///)?|file:|(?i:data source|filename)\s?=\s?|\bdatabase:\s)(?:\./)?"
    r"((?:\.\./)?(?:[\w-][\w.-]{0,60}/){0,4}[\w-]{1,60}\.(?:db|sqlite3?))(?=[\"'`?;]|$)"
)
_H2_PATH = r"jdbc:h2:(?:file:)?\./((?:[\w-][\w.-]{0,60}/){0,4}[\w-]{1,60})(?=[;}\"'\s]|$)"
"""The path of an H2 database, without the extension that H2 appends."""
_DATABASE_CONTEXT = re.compile(r"(?i)sqlite|database|connect|file:|\b(?:storage|filename)\b|\w_(?:file|path)\s?=")
_MAX_FILES = 5
_SQLITE_URL = re.compile(
    r"(?:sqlite3?:/{0,3}|file:)?(?:\./)?((?:\.\./)?(?:[\w-][\w.-]{0,60}/){0,4}[\w-]{1,60}\.(?:db|sqlite3?))(?:\?.{0,200})?"
)
_PRISMA_SQLITE_SOURCE = re.compile(r"^datasource\s+\w{1,60}\s{0,9}\{[^}]{0,1000}\"sqlite\"[^}]{0,1000}", re.MULTILINE)
_PRISMA_ENV = re.compile(r"\benv\(\"(\w{1,100})\"\)")
_DEFAULT_PRISMA_URL = "file:./data.db"


def persist_sqlite_files(files: RepoFiles, app: AppDraft) -> None:
    """Move the database files of each component that has no database server to a volume.

    Processes with the same root directory share the volume. Other volumes turn this off, unless they are from an
    `iarnet.yaml` that also has this one, as an export does.
    """
    owners: dict[str, ComponentDraft] = {}
    has_server = {edge.from_ for edge in app.edges if edge.type == "database"}
    for draft in app.drafts:
        build = draft.build
        user = _runtime_user(files, draft, build) if build and draft.profile else ""
        is_exported = (source := draft.evidence_of("volumes")) and source.detector == "iarnet.yaml"
        has_others = draft.facts.get("has_other_volumes") or (draft.volumes and not is_exported)
        if not (build and user) or has_others or draft.name in has_server:
            continue
        in_source = [
            match
            for match in files.grep(_SQLITE_PATH, draft.root or ".", _SOURCE_SUFFIXES, literals=(".db", ".sqlite"))
            if _is_database_file(match)
        ]
        found = [*_files_from_env(files, draft), *in_source, *_h2_files(files, draft)][:_MAX_FILES]
        if not found:
            continue
        paths = dict.fromkeys(path for match in found for path in _candidate_paths(draft, match))
        directory = _mount_path(files, draft, build, found[0].groups[0])
        if not draft.volumes or any(volume.path == directory for volume in draft.volumes):
            _add_root_step(files, draft, build, _link_instruction([*paths], user, directory), user)
            _add_volume(app, draft, owners.setdefault(draft.root or ".", draft), found[0], directory)


def _h2_files(files: RepoFiles, draft: ComponentDraft) -> list[GrepMatch]:
    found = files.grep(_H2_PATH, draft.root or ".", _SPRING_CONFIGS)
    return [
        replace(match, groups=(f"{match.groups[0]}.mv.db",))
        for match in found
        if not is_auxiliary_dir(dirname(match.local_path))
    ]


def _runtime_user(files: RepoFiles, draft: ComponentDraft, build: BuildSpec) -> str:
    """Return the user that the process runs as, or `""` if the repository's own image cannot be patched.

    That is the case if it has no shell to create symlinks with, receives its code later, or may inherit its user from
    a third-party base image.
    """
    if build.dockerfile_inline is not None:
        return draft.user
    stage = find_dockerfile_stage(files, build.dockerfile or "") if not build.target and not build.overlay else None
    if stage is None or _SHELL_LESS_IMAGE.search(stage.base):
        return ""
    user = str(draft.facts.get("user") or ("" if "/" in stage.base else "root"))
    # A release phase needs the volume, and only root may own `/`.
    has_release = draft.facts["release"].model_copy(update={"keeps_entrypoint": False}) != ReleasePhase()
    return user if stage.workdir != "/" or (user == "root" and has_release) else ""


_SHELL_LESS_IMAGE = re.compile(r"^scratch$|distroless|chainguard")


def _add_root_step(files: RepoFiles, draft: ComponentDraft, build: BuildSpec, step: str, user: str) -> None:
    if build.dockerfile_inline is not None:
        draft.add_build_step(step)
    else:
        draft.set_dockerfile(
            f"{(files.text(build.dockerfile or '') or '').rstrip()}\nUSER root\n{step}\nUSER {user}\n"
        )


def _is_database_file(match: GrepMatch) -> bool:
    if match.path.endswith("database.yml") and match.groups[0].startswith("storage/"):
        return False  # Rails also stores uploads there, and the whole directory gets a volume.
    known = match.groups[0].endswith(("sqlite", "sqlite3")) or _DATABASE_CONTEXT.search(match.text)
    return bool(known) and not is_auxiliary_dir(dirname(match.local_path)) and "test" not in match.groups[0]


def _candidate_paths(draft: ComponentDraft, match: GrepMatch) -> list[str]:
    """Return the paths where the process may open the file.

    These are relative to the working directory or to the referencing file (except for Spring, whose configuration is
    packaged). Flask-SQLAlchemy uses the `instance` directory.
    """
    source_dir = (
        "." if match.path.endswith(_SPRING_CONFIGS) else relpath(dirname(match.path) or ".", draft.root or ".")
    )
    extension = "flask-sqlalchemy" in draft.dependencies
    directories = (".", source_dir, *(("instance",) if extension else ()))
    if "django" in draft.dependencies:  # BASE_DIR is one or two levels above the settings.
        directories += (dirname(source_dir), dirname(dirname(source_dir)))
    found = dict.fromkeys(normpath(join(directory, match.groups[0])) for directory in directories)
    return [path for path in found if not path.startswith("../..")]


def _mount_path(files: RepoFiles, draft: ComponentDraft, build: BuildSpec, path: str) -> str:
    """Return the mount path.

    A dedicated data directory is mounted whole, since it may also hold files like images.
    """
    directory = dirname(path)
    repo_path = join(draft.root or ".", directory).removeprefix("./")
    empty = not any("/." not in found for found in files.paths(repo_path))
    return (
        join(read_image_workdir(files, build) or "/", directory)
        if _DATA_DIR.fullmatch(directory) and empty
        else _DEFAULT_MOUNT_PATH
    )


_DATA_DIR = re.compile(r"(?:[\w-]{1,60}[-_])?data")


def _link_instruction(paths: list[str], user: str, directory: str) -> str:
    """Return the instruction that symlinks the files into the volume. A committed file seeds the volume."""
    parents = sorted({dirname(path) for path in paths} - {"", ".."})
    steps = [f"mkdir -p {' '.join([directory, *parents])}"]
    for path in paths:
        target = f"{directory}/{path.rpartition('/')[2]}"
        if directory == _DEFAULT_MOUNT_PATH or not target.endswith(
            f"/{path}"
        ):  # Otherwise it is already in the volume.
            steps.append(f"{{ [ ! -f {path} ] || mv {path} {target}; }} && ln -s {target} {path}")
    steps.append(f"chown -R {user} {directory} && chown {user} {' '.join(['.', *parents])}")
    return f"RUN {' && '.join(steps)}"


def _add_volume(
    app: AppDraft, draft: ComponentDraft, owner: ComponentDraft, match: GrepMatch, directory: str
) -> None:
    shared = owner.name if owner is not draft and not draft.volumes else None
    name = next((volume.name for volume in owner.volumes if volume.path == directory), "data")
    draft.facts["volumes"] = draft.volumes or (Volume(name=name, path=directory, owner_component=shared),)
    draft.data_dirs.add(directory)
    draft.add_evidence(FieldEvidence("volumes", match.groups[0], match.path, match.line), "sqlite")
    if shared:
        app.edges.append(Edge(from_=draft.name, to=shared, type="volume", condition="started"))


def _files_from_env(files: RepoFiles, draft: ComponentDraft) -> Iterator[GrepMatch]:
    """Yield the SQLite files that environment variables name, as in `DATABASE_URL=file:./dev.db`.

    Prisma resolves the path relative to its schema and has no default, so its variable is set if it is missing.
    """
    root = draft.root or "."
    schemas = files.find_by_suffix((".prisma",), root)
    for path in schemas:
        for source in _PRISMA_SQLITE_SOURCE.findall((files.text(path) or "")[:200_000]):
            for name in _PRISMA_ENV.findall(source):
                if not draft.has_env(name):
                    draft.set_default_env(name, _DEFAULT_PRISMA_URL)
    for name in sorted(draft.env):
        if found := _SQLITE_URL.fullmatch(draft.env_value(name) or ""):
            yield GrepMatch(next(iter(schemas), join(root, ".env")), 1, f"{name}={found[0]}", (found[1],))
