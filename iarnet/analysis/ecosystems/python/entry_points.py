"""Discovery of the entry points of a Python project, and their start commands."""

import re
import shlex
from collections.abc import Callable, Collection, Iterable
from posixpath import basename, dirname

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems import migration_commands, start_commands
from iarnet.analysis.ecosystems.entry_ranking import (
    ENTRY_NAMES,
    EntryPoint,
    Signal,
    find_reachable_files,
    has_entry_name,
    is_auxiliary_file,
    rank_entry_path,
    select_entry_point,
)
from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.analysis.ecosystems.manifests import find_line_number, join_path, list_parents, strip_root_prefix
from iarnet.analysis.ecosystems.python.import_graph import find_direct_imports
from iarnet.analysis.ecosystems.python.module_names import find_manage_script, resolve_module_name
from iarnet.analysis.ecosystems.python.module_parser import PythonAppObject, PythonModule, get_string_literal
from iarnet.analysis.ecosystems.python.process import PythonProcess
from iarnet.analysis.ecosystems.python.queue_workers import find_queue_workers
from iarnet.analysis.readme_instructions import read_readme
from iarnet.models.component import ComponentKind

ENTRY_FILES = tuple(f"{name}.py" for name in ENTRY_NAMES)
_BARE_HANDLERS = ("asgi", "wsgi")
_ASGI_FRAMEWORKS = ("fastapi", "starlette", "litestar", "quart", "fasthtml", "asgi")
_WSGI_FRAMEWORKS = ("flask", "falcon", "bottle", "dash", "wsgi")
SERVER_PORTS = {"fastapi": 8000, "starlette": 8000, "litestar": 8000, "quart": 8000, "flask": 8000, "falcon": 8000,
                "fasthtml": 8000,
                "bottle": 8080, "dash": 8050, "sanic": 8000, "django": 8000, "streamlit": 8501, "gradio": 7860,
                "aiohttp": 8080, "tornado": 8888}  # fmt: skip
_HTML_FRAMEWORKS = ("django", "streamlit", "gradio", "dash", "fasthtml")
LONG_RUNNING_CODE = re.compile(
    r"while True|run_forever|start_consuming|serve_forever|BlockingScheduler|run_polling|start_polling"
    r"|infinity_polling|\.consume\(|KafkaConsumer|AIOKafkaConsumer|\.subscribe\(|schedule\.every"
    r"|asyncio\.(?:Event\(\)\.wait|Future\(\))|client\.run\(|bot\.run\("
)


PortResolver = Callable[[str], int]


def find_python_entry_points(
    files: RepoFiles,
    root: str,
    modules: list[PythonModule],
    dependencies: Iterable[str],
    port_for: PortResolver,
    evidence: EvidenceCollector,
) -> list[PythonProcess]:
    """Return the main process first, then queue workers and dashboards.

    `port_for(framework)` supplies the port for generated server commands. A server among the examples and tools is
    the main process only if the project has nothing else that keeps running.
    """
    packages = set(dependencies)

    def find_main(among: list[PythonModule], evidence: EvidenceCollector) -> PythonProcess | None:
        return (
            _web_app_process(root, files, among, packages, port_for, evidence)
            or _streamlit_process(files, root, among, port_for)
            or _script_process(root, among, evidence)
        )

    primary = [module for module in modules if not is_auxiliary_file(root, module.path)]
    main = _django_process(files, root, modules, packages, port_for) or find_main(primary, evidence)
    if main is None or main.kind == "job":
        fallback = find_main(modules, EvidenceCollector())
        main = fallback if fallback and fallback.listens else main
    others = find_queue_workers(files, root, modules, packages)
    if main and main.listens and main.framework not in _HTML_FRAMEWORKS:
        dashboard = _streamlit_process(files, root, modules, port_for) or _gradio_process(root, modules, main)
        others += [dashboard] if dashboard else []
    if main and main.framework is None and others and not main.listens:
        return others
    return [process for process in (main, *others) if process]


def process_from_command(start: str, modules: list[PythonModule], root: str, framework: str | None) -> PythonProcess:
    """Return the process that a declared start command runs."""
    kind, words = start_commands.infer_component_kind(start), start_commands.split_command(start)
    tool = next((w for w in words[:2] if w in _LAUNCH_TOOLS), "")
    module = _started_module(words, modules, root)
    file = module.path if module else ""
    if kind:
        return PythonProcess(
            start, tool if kind == "worker" else framework, kind, file, command_packages=_command_packages(words)
        )
    if tool or framework in ("streamlit", "gradio") or "runserver" in words:
        return PythonProcess(
            start, framework, _server_kind(framework), file, listens=True, command_packages=_command_packages(words)
        )
    if module is None and framework:
        return PythonProcess(
            start, framework, _server_kind(framework), file, listens=True, command_packages=_command_packages(words)
        )
    serves = module is not None and (_starts_server(module) or bool(module.apps))
    guess: ComponentKind = _server_kind(framework) if serves else _script_kind(module)
    return PythonProcess(
        start,
        framework if serves else None,
        guess,
        file,
        listens=serves,
        binds_in_code=serves,
        command_packages=_command_packages(words),
    )


_LAUNCH_TOOLS = (
    "uvicorn", "gunicorn", "hypercorn", "daphne", "granian", "waitress-serve", "streamlit", "gradio", "celery",
    "dramatiq", "rq", "flask", "fastapi", "sanic", "uwsgi",
)  # fmt: skip


def _command_packages(words: list[str]) -> tuple[str, ...]:
    if not words or words[0] not in _LAUNCH_TOOLS:
        return ()
    package = {"waitress-serve": "waitress", "uvicorn": "uvicorn[standard]", "fastapi": "fastapi[standard]"}.get(
        words[0], words[0]
    )
    worker = "uvicorn[standard]" if any("UvicornWorker" in word for word in words) else None
    return tuple(name for name in (package, worker) if name)


def _started_module(words: list[str], modules: list[PythonModule], root: str) -> PythonModule | None:
    """Return the module of `python worker.py`, `python -m shop.worker`, `gunicorn shop.web:app` and similar."""
    candidates: list[str] = []
    for word, previous in zip(words[1:], words, strict=False):
        if word.endswith(".py"):
            candidates += _path_suffixes(word)
        elif previous in ("-m", "-A", "--app") or re.fullmatch(r"[\w.]+:[\w.]+(\(\))?", word):
            path = word.split(":")[0].replace(".", "/")
            candidates += [
                f"{directory}{path}{end}"
                for directory in ("", "src/")
                for end in (".py", "/__init__.py", "/__main__.py")
            ]
    by_path = {module.path: module for module in modules}
    return next((by_path[path] for name in candidates if (path := join_path(root, name)) in by_path), None)


def _path_suffixes(path: str) -> list[str]:
    """Return the path and its suffixes without leading directories; an image may have another root directory."""
    parts = [part for part in path.split("/") if part not in ("", ".")]
    return ["/".join(parts[start:]) for start in range(len(parts))]


def _django_process(
    files: RepoFiles, root: str, modules: list[PythonModule], dependencies: set[str], port_for: PortResolver
) -> PythonProcess | None:
    path = find_manage_script(files, root)
    if path is None or ("django" not in dependencies and "DJANGO_SETTINGS_MODULE" not in (files.text(path) or "")):
        return None
    directory, text = dirname(path), files.text(path)
    inside = directory[len(root) :].strip("/") if root != "." else directory
    settings = _DJANGO_SETTINGS.search(text or "")
    package = (settings[1] if settings else _wsgi_package(files, directory)).split(".settings")[0].replace(".", "/")
    has_wsgi = files.exists(join_path(directory or ".", f"{package}/wsgi.py"))
    has_asgi = files.exists(join_path(directory or ".", f"{package}/asgi.py"))
    asynchronous = has_asgi and (not has_wsgi or not dependencies.isdisjoint({"channels", "daphne"}))
    if not package or not (asynchronous or has_wsgi):
        package, asynchronous = "", False
    port_override = re.search(r"default_port\s{0,9}=\s{0,9}[\"']?(\d{2,5})\b", text or "")
    port = int(port_override[1]) if port_override and int(port_override[1]) < 65536 else port_for("django")
    command = _django_server(package.replace("/", "."), asynchronous, port)
    routers = (get_string_literal(module.constants.get("ASGI_APPLICATION")) or "" for module in modules)
    router = next((each for each in routers if re.fullmatch(r"[\w.]+\.\w+", each)), "")
    command_packages = _command_packages(start_commands.split_command(command))
    if router and "channels" in dependencies:
        command = f"{_CHANNELS_SERVER} --host 0.0.0.0 --port {port} {':'.join(router.rsplit('.', 1))}"
        command_packages = _command_packages(["uvicorn"])
    # `collectstatic` may fail: the active settings can depend on the environment and lack `STATIC_ROOT`.
    static = "python manage.py collectstatic --noinput; " if _has_static_root(modules) else ""
    chdir = f"cd {inside} && " if inside else ""
    start = f"{chdir}{static}{command}"
    return PythonProcess(
        start,
        "django",
        "web",
        path,
        find_line_number(text, "DJANGO_SETTINGS_MODULE"),
        listens=True,
        command_packages=command_packages,
    )


_CHANNELS_SERVER = "python -c 'import django, uvicorn; django.setup(); uvicorn.main()'"
"""Sets Django up first, as `runserver` does, because routers often import models before they do so themselves."""
_DJANGO_SETTINGS = re.compile(r"DJANGO_SETTINGS_MODULE[\"'],\s*[\"']([\w.]+)[\"']")


def find_django_settings_module(files: RepoFiles, root: str, start: str) -> str | None:
    """Return the value for `DJANGO_SETTINGS_MODULE` if the WSGI or ASGI module doesn't set it.

    The value comes from `manage.py`, else from the settings next to `wsgi.py`, preferring those for production.
    """
    script = find_manage_script(files, root) or join_path(root, "manage.py")
    root = dirname(script) or "."
    entries = [files.text(path) or "" for path in files.find_by_name(("wsgi.py", "asgi.py"), root, 3)]
    skips_entries = _CHANNELS_SERVER in start or ("uvicorn " in start and "sgi:" not in start)
    if not skips_entries and any("DJANGO_SETTINGS_MODULE" in text for text in entries):
        return None
    routers = [text for text in entries if "ProtocolTypeRouter" in text]
    if found := _DJANGO_SETTINGS.search("".join([*routers, files.text(script) or ""])):
        return found[1]
    package = _wsgi_package(files, root)
    candidates = (f"{package}/settings{name}" for name in (".py", *(f"/{kind}.py" for kind in _SETTINGS_VARIANTS)))
    path = next((path for path in candidates if package and files.exists(join_path(root, path))), None)
    return path and path.removesuffix(".py").replace("/", ".")


_SETTINGS_VARIANTS = ("production", "prod", "base", "common")


def add_startup_steps(files: RepoFiles, root: str, process: PythonProcess, modules: list[PythonModule]) -> str:
    """Return the start command. A declared Django server gets `collectstatic`, which hosting platforms run for it."""
    start = process.start
    is_django = process.listens and process.framework == "django" and files.exists(join_path(root, "manage.py"))
    is_needed = is_django and _DJANGO_SERVER.search(start) and "collectstatic" not in start
    return f"python manage.py collectstatic --noinput; {start}" if is_needed and _has_static_root(modules) else start


_DJANGO_SERVER = re.compile(r"\b(?:runserver|gunicorn|uvicorn|hypercorn|daphne|granian|waitress|uwsgi)")


def _find_main_block_setup(files: RepoFiles, root: str, process: PythonProcess) -> str:
    """Return a command that runs a Flask module's main block if it creates the tables, because gunicorn skips it."""
    script = strip_root_prefix(root, process.file)
    is_imported = process.framework == "flask" and process.start.startswith("gunicorn") and "/" not in script
    block = (files.text(process.file) or "").partition("\nif __name__")[2] if is_imported and script else ""
    if not _TABLE_CREATION.search(block) or "drop_all" in block:
        return ""
    if re.findall(r"(\w{1,40})\.(?:run|start)\(|serve\(", block) != ["app"]:
        return ""
    # With this variable, `app.run()` returns at once.
    return f"FLASK_RUN_FROM_CLI=true python {shlex.quote(script)}"


_TABLE_CREATION = re.compile(r"^[ \t]{1,20}(?:\w{1,40}\.)?create_all\(", re.MULTILINE)


def strip_package_manager_run(command: str) -> str:
    """Remove `poetry run`, `pdm run` and `pipenv run`, which the generated image doesn't need."""
    return _RUN_WRAPPER.sub("", command)


_RUN_WRAPPER = re.compile(r"(?<![\w./-])(?:pdm|pipenv|poetry) run (?=[\w./])")


def calls_uv_run(files: RepoFiles, root: str, command: str) -> bool:
    """Return whether the command or a script that it starts calls `uv run`, which can't simply be removed."""
    scripts = (
        word.removeprefix("./")
        for word in command[: start_commands.MAX_COMMAND_CHARS].split()
        if word.endswith(".sh")
    )
    return any(
        _UV_RUN.search(text) for text in (command, *(files.text(join_path(root, name)) or "" for name in scripts))
    )


_UV_RUN = re.compile(r"(?<![\w./-])uv run\s")


def find_migration_command(files: RepoFiles, root: str, process: PythonProcess, dependencies: Collection[str]) -> str:
    """Return the migration command of a server process, or an empty string."""
    if not process.listens:
        return ""
    if process.framework != "django":
        named = migration_commands.APP_OBJECT.search(process.start)
        app = named[0] if named else strip_root_prefix(root, process.file) or _find_flask_app(files, root)
        command = migration_commands.python_migration_command(files, root, dependencies, app)
        command = command or _find_main_block_setup(files, root, process)
        is_needed = not command and named and "flask-sqlalchemy" in dependencies and "--chdir" not in process.start
        return _format_table_creation(files, root, app) if is_needed else command
    return "python manage.py migrate --noinput" if find_manage_script(files, root) else ""


def _format_table_creation(files: RepoFiles, root: str, app: str) -> str:
    """Return a command that creates Flask-SQLAlchemy's tables if nothing does, because the author used a shell."""
    creates = files.grep(r"(?i)^[^#]*(?:create_all\(|create table)", root, (".py", ".sql"))
    if any(creates) or files.find_by_name(("alembic.ini",), root):
        return ""
    if not any(files.grep(r"^class \w+\([^)]*\bdb\.Model\b", root, (".py",), literals=("db.Model",))):
        return ""
    module, _, name = app.partition(":")
    # Before version 3, the extension's state holds the database object.
    code = (
        f"import {module} as module; app = module.{name}; app.app_context().push(); "
        "state = app.extensions.get('sqlalchemy'); state and vars(state).get('db', state).create_all()"
    )
    return f'python -c "{code}"'


def _find_flask_app(files: RepoFiles, root: str) -> str:
    """Return the file in which the `flask` command looks for the application by default, or an empty string."""
    return next((name for name in ("wsgi.py", "app.py") if files.exists(join_path(root, name))), "")


def _wsgi_package(files: RepoFiles, directory: str) -> str:
    """Return the package that contains `wsgi.py`, for a `manage.py` that computes its settings module."""
    found = [dirname(path) for path in files.find_by_name(("wsgi.py",), directory or ".", 2)]
    return basename(found[0]) if len(found) == 1 else ""


def _django_server(package: str, asynchronous: bool, port: int) -> str:
    if not package:
        return f"python manage.py runserver 0.0.0.0:{port}"
    if asynchronous:
        return f"uvicorn --host 0.0.0.0 --port {port} {package}.asgi:application"
    return f"gunicorn --bind 0.0.0.0:{port} {package}.wsgi:application"


def _has_static_root(modules: list[PythonModule]) -> bool:
    return any(re.search(r"\bSTATIC_ROOT ?[:=]|heroku\.settings\(", module.text) for module in modules)


def _web_app_process(
    root: str,
    files: RepoFiles,
    modules: list[PythonModule],
    dependencies: set[str],
    port_for: PortResolver,
    evidence: EvidenceCollector,
) -> PythonProcess | None:
    found = {m.path: (m, app) for m in modules if (app := _select_web_app(m))}
    # A bare handler may be middleware of a framework's application, or be served by the project's own code.
    framed = {path: pair for path, pair in found.items() if pair[1].framework not in _BARE_HANDLERS}
    if framed or any(map(_starts_server, modules)):
        found = framed
    candidates = [
        EntryPoint(
            path,
            _server_command(root, files, module, app, dependencies, port_for(app.framework)),
            Signal.SERVER,
            find_direct_imports(root, path, module.text),
            app.factory,
        )
        for path, (module, app) in found.items()
    ]
    if (entry := select_entry_point(candidates, evidence)) is None:
        return None
    (module, app), start = found[entry.path], entry.command
    if launcher := _launcher_script(root, module, modules):
        file = join_path(root, launcher)
        return PythonProcess(
            f"python {launcher}", app.framework, _server_kind(app.framework), file, listens=True, binds_in_code=True
        )
    uses_server = not start.startswith("python")
    kind: ComponentKind = "web" if app.framework in _HTML_FRAMEWORKS else "api"
    command_packages = _command_packages(start_commands.split_command(start))
    return PythonProcess(
        start,
        app.framework,
        kind,
        module.path,
        app.line,
        listens=True,
        binds_in_code=not uses_server,
        command_packages=command_packages,
    )


def _launcher_script(root: str, module: PythonModule, modules: list[PythonModule]) -> str | None:
    """Return a main script that is named after the application's package, and so sets it up and serves it."""
    scripts = {f"{package}.py" for package in list_parents(module.path) if package != root}
    return next((strip_root_prefix(root, m.path) for m in modules if m.is_main and m.path in scripts), None)


def _select_web_app(module: PythonModule) -> PythonAppObject | None:
    """Return the module's web application: an object before a factory, and then a conventional name."""
    apps = [app for app in module.apps if app.framework not in ("celery", "gradio")]
    names = ("app", "application", "server", "api", "create_app")
    return min(apps, key=lambda a: (a.framework in _BARE_HANDLERS, a.factory, a.name not in names), default=None)


def _server_command(
    root: str, files: RepoFiles, module: PythonModule, app: PythonAppObject, dependencies: set[str], port: int
) -> str:
    directory, dotted = resolve_module_name(root, files, module)
    target = f"{dotted}:{app.name}"
    if app.framework in _ASGI_FRAMEWORKS:
        directory_option = f" --app-dir {directory}" if directory else ""
        factory = " --factory" if app.factory else ""
        return f"uvicorn{directory_option}{factory} {target} --host 0.0.0.0 --port {port}"
    if app.framework in _WSGI_FRAMEWORKS:
        target += ".server" if app.framework == "dash" else "()" if app.factory else ""
        directory_option = f" --chdir {directory}" if directory else ""
        return f"gunicorn{directory_option} --bind 0.0.0.0:{port} {_quote_target(target)}"
    if app.framework == "sanic" and not app.factory:
        return f"sanic {target} --host 0.0.0.0 --port {port}"
    return f"python {strip_root_prefix(root, module.path)}"


def _streamlit_process(
    files: RepoFiles, root: str, modules: list[PythonModule], port_for: PortResolver
) -> PythonProcess | None:
    pages = [
        m for m in modules if any(i.split(".")[0] == "streamlit" for i in m.imports) and "/pages/" not in f"/{m.path}"
    ]
    if not pages:
        return None
    page = min(pages, key=lambda m: rank_entry_path(m.path))
    path = _readme_streamlit_file(files, root) or page.path
    options = f"--server.address 0.0.0.0 --server.port {port_for('streamlit')} --server.headless true"
    start = f"streamlit run {strip_root_prefix(root, path)} {options}"
    line = find_line_number(files.text(path), "streamlit")
    return PythonProcess(start, "streamlit", "web", path, line, listens=True, command_packages=("streamlit",))


def _readme_streamlit_file(files: RepoFiles, root: str) -> str | None:
    """Return the file that the README passes to `streamlit run`; it may not import Streamlit itself."""
    text = read_readme(files, root)[1] + read_readme(files, files.base)[1]
    candidates = (
        path
        for argument in re.findall(r"streamlit run ([\w./-]{1,200}\.py)\b", text)
        for path in _path_suffixes(argument)
    )
    return next((path for name in candidates if files.exists(path := join_path(root, name))), None)


def _gradio_process(root: str, modules: list[PythonModule], main: PythonProcess) -> PythonProcess | None:
    """Return a standalone Gradio UI next to the server, unless the server mounts it."""
    if any("mount_gradio_app" in module.text for module in modules):
        return None
    found = [m for m in modules if m.path != main.file and m.is_main and _launches_gradio(m)]
    return _script_process(root, found, EvidenceCollector())


def _script_process(root: str, modules: list[PythonModule], evidence: EvidenceCollector) -> PythonProcess | None:
    """Return a directly executed file: one that serves, or has a main guard, a loop or a conventional name."""
    active = {
        m.path for m in modules if m.is_main or _TOP_LEVEL_CALL.search(m.text) or _TOP_LEVEL_LOOP.search(m.text)
    }
    runs = {m.path for m in modules if m.is_main or _TOP_LEVEL_LOOP.search(m.text)} | set(
        filter(has_entry_name, active)
    )
    runs = runs or {m.path for m in modules if has_entry_name(m.path)}
    candidates = [
        EntryPoint(
            m.path,
            f"python -m {_dotted_name(root, m)}"
            if m.relative
            else f"python {shlex.quote(strip_root_prefix(root, m.path))}",
            Signal.SERVER if _starts_server(m) else Signal.PROGRAM if m.path in runs else Signal.NONE,
            find_direct_imports(root, m.path, m.text),
            m.path not in active,
        )
        for m in modules
    ]
    if (entry := select_entry_point(candidates, evidence)) is None:
        return None
    module = next(m for m in modules if m.path == entry.path)
    framework = next((app.framework for app in module.apps if app.framework != "celery"), None)
    framework = "gradio" if _launches_gradio(module) else framework
    reachable = find_reachable_files({each.path: each.imports for each in candidates}, entry.path)
    serves = any(each.signal is Signal.SERVER and each.path in reachable for each in candidates)
    kind: ComponentKind = ("web" if framework in _HTML_FRAMEWORKS else "api") if serves else _script_kind(module)
    return PythonProcess(
        entry.command, framework, kind, module.path, listens=serves, binds_in_code=True, confidence=0.7
    )


_TOP_LEVEL_CALL = re.compile(r"^(?!load_dotenv|logging\.)[\w.]{1,80}\(", re.MULTILINE)
_TOP_LEVEL_LOOP = re.compile(rf"^(?:[\w.]{{1,60}})?(?:{LONG_RUNNING_CODE.pattern})", re.MULTILINE)


def _starts_server(module: PythonModule) -> bool:
    from_calls = {module.qualified_name(call.func).rpartition(".")[2] for call in module.calls}
    servers = {"run_app", "serve_forever", "HTTPServer", "ThreadingHTTPServer", "TCPServer", "make_server",
               "add_insecure_port", "start_server", "run_server", "run_simple", "ThreadingTCPServer"}  # fmt: skip
    origins = {module.qualified_name(call.func) for call in module.calls}
    runs = bool(
        origins & {"uvicorn.run", "waitress.serve", "websockets.serve", "bottle.run", "socketio.run", "app.run"}
    )
    return bool(from_calls & servers) or {"bind", "listen"} <= from_calls or runs or _launches_gradio(module)


def _launches_gradio(module: PythonModule) -> bool:
    """Return whether the module imports Gradio and calls `launch()` on anything."""
    gradio = any(name.split(".")[0] == "gradio" for name in module.imports)
    return gradio and any(module.qualified_name(call.func).endswith(".launch") for call in module.calls)


def _script_kind(module: PythonModule | None) -> ComponentKind:
    return "worker" if module is None or LONG_RUNNING_CODE.search(module.text) else "job"


def _server_kind(framework: str | None) -> ComponentKind:
    return "web" if framework in _HTML_FRAMEWORKS else "api"


def _dotted_name(root: str, module: PythonModule) -> str:
    return strip_root_prefix(root, module.path).removesuffix(".py").removesuffix("/__main__").replace("/", ".")


def _quote_target(target: str) -> str:
    return f"'{target}'" if "(" in target else target
