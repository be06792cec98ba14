"""Mapping of a Python file to its import root and dotted module name."""

from posixpath import basename, dirname

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.directory_roles import find_manifests, rank_auxiliary_dir
from iarnet.analysis.ecosystems.manifests import join_path, strip_root_prefix
from iarnet.analysis.ecosystems.python.module_parser import PythonModule
from iarnet.analysis.repo_files import sort_by_depth


def resolve_module_name(root: str, files: RepoFiles, module: PythonModule) -> tuple[str, str]:
    """Return the import root (empty for `root` itself) and the module's dotted name in it.

    The import root is the outermost directory in which all of the file's local absolute imports resolve.
    """
    local = strip_root_prefix(root, module.path)
    parts = local.removesuffix(".py").removesuffix("/__init__").split("/")
    is_package = module.path.endswith("/__init__.py")
    directories = [
        "/".join(parts[:depth])
        for depth in range(len(parts) if is_package or not module.relative else max(1, len(parts) - 1))
    ]
    candidates = [
        f for f in directories if not files.exists(join_path(root, f"{f}/__init__.py" if f else "__init__.py"))
    ] or [""]
    tops = {name.split(".")[0] for name in module.imports}
    best = min(
        candidates,
        key=lambda f: (_count_unresolved(files, root, f, directories, tops), f != "src", f.count("/"), len(f)),
    )
    return best, ".".join(parts[best.count("/") + 1 :] if best else parts)


def _count_unresolved(files: RepoFiles, root: str, directory: str, directories: list[str], tops: set[str]) -> int:
    """Count the imports that resolve in another candidate directory but not in this one."""
    return sum(
        1
        for top in tops
        if not _contains_module(files, root, directory, top)
        and any(_contains_module(files, root, other, top) for other in directories)
    )


def _contains_module(files: RepoFiles, root: str, directory: str, top: str) -> bool:
    path = join_path(root, f"{directory}/{top}" if directory else top)
    return files.exists(f"{path}.py") or files.exists(f"{path}/__init__.py") or bool(files.paths(path, 1))


def find_manage_script(files: RepoFiles, root: str) -> str | None:
    """Return the path of the Django project's `manage.py`. Its packages may be listed some levels above it."""
    projects = {dirname(path) for path in find_manifests(files, root, 4) if basename(path) in _PACKAGE_LISTS}
    nested = tuple(f"{directory}/" for directory in projects - {root, ""})
    paths = files.find_by_name(("manage.py",), root, 4 if len(nested) < len(projects) else 2)
    own = (path for path in paths if rank_auxiliary_dir(dirname(strip_root_prefix(root, path))) < 2)
    return next((path for path in sort_by_depth([*own]) if not path.startswith(nested)), None)


_PACKAGE_LISTS = ("pyproject.toml", "requirements.txt", "Pipfile", "setup.py")
