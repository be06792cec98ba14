"""Detection of Celery, Dramatiq and RQ worker processes."""

import re
from posixpath import basename

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems.manifests import find_line_number
from iarnet.analysis.ecosystems.python.module_names import resolve_module_name
from iarnet.analysis.ecosystems.python.module_parser import PythonModule
from iarnet.analysis.ecosystems.python.process import PythonProcess


def find_queue_workers(
    files: RepoFiles, root: str, modules: list[PythonModule], dependencies: set[str]
) -> list[PythonProcess]:
    """Return a worker for each task queue that the project uses, and Celery beat if it has a schedule."""
    return [
        *_celery_workers(root, files, modules),
        *_dramatiq_workers(root, files, modules),
        *_rq_workers(modules, dependencies),
    ]


def _celery_workers(root: str, files: RepoFiles, modules: list[PythonModule]) -> list[PythonProcess]:
    found = [(m, app) for m in modules for app in m.apps if app.framework == "celery" and not app.factory]
    if not found:
        return []
    module, app = min(found, key=lambda pair: (_celery_rank(pair[0]), pair[0].path))
    directory, dotted = resolve_module_name(root, files, module)
    directory_option = f" --workdir {directory}" if directory else ""
    base = f"celery{directory_option} -A {dotted if app.name == 'app' else f'{dotted}:{app.name}'}"
    worker = PythonProcess(
        f"{base} worker --loglevel INFO", "celery", "worker", module.path, app.line, command_packages=("celery",)
    )
    if not any(re.search(r"beat_schedule|CELERY_BEAT_SCHEDULE|add_periodic_task", m.text) for m in modules):
        return [worker]
    beat = f"{base} beat --loglevel INFO --schedule /tmp/celerybeat-schedule"
    return [worker, PythonProcess(beat, "celery", "worker", module.path, app.line, command_packages=("celery",))]


def _celery_rank(module: PythonModule) -> int:
    return {"celery.py": 0, "celery_app.py": 1, "worker.py": 2, "tasks.py": 3}.get(basename(module.path), 4)


def _dramatiq_workers(root: str, files: RepoFiles, modules: list[PythonModule]) -> list[PythonProcess]:
    found = [
        m for m in modules if re.search(r"^@(dramatiq\.)?actor", m.text, re.MULTILINE) and "dramatiq" in m.imports
    ]
    if not found:
        return []
    paths = " ".join(resolve_module_name(root, files, module)[1] for module in found)
    line = find_line_number(found[0].text, "actor")
    return [
        PythonProcess(f"dramatiq {paths}", "dramatiq", "worker", found[0].path, line, command_packages=("dramatiq",))
    ]


def _rq_workers(modules: list[PythonModule], dependencies: set[str]) -> list[PythonProcess]:
    """Return a worker for the RQ queues that the code uses, unless the code starts its own."""
    using = [m for m in modules if "rq" in m.imports]
    if "rq" not in dependencies or not using or any("Worker(" in m.text for m in using):
        return []
    queues = [name for m in using for name in re.findall(r"Queue\(\s*(?:name=)?[\"']([\w-]+)[\"']", m.text)]
    start = f"rq worker --url $REDIS_URL {' '.join(dict.fromkeys(queues)) or 'default'}"
    return [
        PythonProcess(
            start, "rq", "worker", using[0].path, find_line_number(using[0].text, "rq"), command_packages=("rq",)
        )
    ]
