"""Default CPU and memory for components that declare none."""

import re
from collections.abc import Iterable

from iarnet.models.resources import GIB, MIB, Resources

_DEFAULTS = {
    "static": (100, 64 * MIB),
    "go": (100, 128 * MIB),
    "python": (250, 256 * MIB),
    "node": (250, 256 * MIB),
    "django": (250, 384 * MIB),
    "streamlit": (500, 512 * MIB),
    "gradio": (500, 512 * MIB),
    "celery": (250, 384 * MIB),
    "next": (500, 512 * MIB),
    "nuxt": (250, 384 * MIB),
    "java": (500, 512 * MIB),
    "spring-boot": (500, 768 * MIB),
    "rust": (100, 64 * MIB),
    "c": (100, 64 * MIB),
    "c++": (100, 64 * MIB),
    "shell": (100, 64 * MIB),
    "c#": (250, 256 * MIB),
    "php": (250, 256 * MIB),
    "ruby": (250, 256 * MIB),
    "rails": (500, 512 * MIB),
    "scala": (500, 512 * MIB),
    "clojure": (500, 512 * MIB),
}
_FALLBACK = (250, 256 * MIB)
_MEMORY_BY_LIBRARY = {
    "torch": 2 * GIB, "tensorflow": 2 * GIB, "transformers": 2 * GIB, "jax": 2 * GIB, "keras": 2 * GIB,
    "diffusers": 4 * GIB, "sentence-transformers": 2 * GIB, "onnxruntime": GIB, "spacy": GIB,
    "scikit-learn": 512 * MIB, "pandas": 512 * MIB,
}  # fmt: skip


def estimate_resources(framework: str, dependencies: Iterable[str] = (), language: str = "python") -> Resources:
    """Return the default CPU and memory of one instance.

    The framework's default applies, else the language's. Machine learning and dataframe libraries raise it.
    """
    cpu, memory = _DEFAULTS.get(framework) or _DEFAULTS.get(language, _FALLBACK)
    heavy = max((_MEMORY_BY_LIBRARY[name] for name in dependencies if name in _MEMORY_BY_LIBRARY), default=0)
    return Resources(cpu_millis=1000 if heavy >= GIB else cpu, memory_bytes=max(memory, heavy))


def count_server_processes(command: str) -> int:
    """Return how many processes a Python server command starts, each with its own copy of the application.

    This is the number of workers, plus one for the reloader if auto-reload is on.
    """
    workers = _WORKERS_FLAG.search(command)
    return (int(workers[1]) if workers else 1) + (_RELOAD_FLAG.search(command) is not None)


_WORKERS_FLAG = re.compile(
    r"\b(?:fastapi|granian|gunicorn|hypercorn|uvicorn)\s[^;&|]{0,500}?(?<=\s)(?:--workers[\s=]|-w\s?)([1-9]\d?)\b"
)
_RELOAD_FLAG = re.compile(
    r"\bfastapi\s+dev\b|\b(?:fastapi|granian|gunicorn|hypercorn|litestar|uvicorn)\s[^;&|]{0,500}?(?<=\s)--reload(?![\w-])"
)
