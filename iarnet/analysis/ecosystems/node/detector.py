"""JavaScript and TypeScript on Node: npm, pnpm, yarn, bun; page frameworks, servers, workers."""

import re
from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from posixpath import normpath

from iarnet.analysis.base import Files, Profile
from iarnet.analysis.dockerfiles import static
from iarnet.analysis.dockerfiles.node import NodeBuild, node_recipe
from iarnet.analysis.dockerfiles.static import Site
from iarnet.analysis.ecosystems import commands, migration_commands
from iarnet.analysis.ecosystems.code_facts import (
    LOOPBACK,
    Listen,
    Protocol,
    Seen,
    health_check,
    health_route,
    opened,
    ports,
    resolve,
    settings,
)
from iarnet.analysis.ecosystems.history import asks_git
from iarnet.analysis.ecosystems.manifests import join, line_of, text_at
from iarnet.analysis.ecosystems.node.code import SUFFIXES, loaded, read_code
from iarnet.analysis.ecosystems.node.frameworks import (
    DOCUMENTING,
    FRAMEWORKS,
    Framework,
    declared_port,
    delivery,
    detect,
    server_of,
)
from iarnet.analysis.ecosystems.node.libraries import libraries
from iarnet.analysis.ecosystems.node.manifests import NodeProject, above, read_project
from iarnet.analysis.ecosystems.node.prisma import note_database
from iarnet.analysis.ecosystems.node.program import Program
from iarnet.analysis.ecosystems.node.programs import (
    built_program,
    declared_program,
    find_program,
    resolved,
    shown,
    without_manifest,
)
from iarnet.analysis.ecosystems.node.settings import stand_ins, unbaked
from iarnet.analysis.ecosystems.node.workspaces import Application, application, by_nx, project_of
from iarnet.analysis.ecosystems.notes import Notes
from iarnet.analysis.ecosystems.sizes import size
from iarnet.models.component import IN_BROWSER, ComponentKind, HealthCheck

_WORKER_SCRIPT = re.compile(r"(?:start:)?(?:worker|workers|queue|consumer|scheduler|cron)(?::start|:prod)?")
_WORKER_FILE = re.compile(r"(?:^|/)(?:worker|consumer|scheduler|cron|queue)s?(?:\.[cm]?[jt]s)?$")
_HEALTH_FILES = ("app/api/{}/route", "src/app/api/{}/route", "pages/api/{}", "src/pages/api/{}", "server/api/{}.get",
                 "server/api/{}", "src/routes/api/{}/+server", "app/routes/api.{}")  # fmt: skip
_HEALTH_ROOTS = ("app/{}/route", "src/app/{}/route", "server/routes/{}", "src/routes/{}/+server", "app/routes/{}")


class Node:
    name = "node"

    def recognise(self, files: Files, root: str, start: str | None = None) -> Profile | None:
        notes = Notes()
        project = read_project(files, root, notes)
        member = application(files, root) if project is None or not project.scripts or by_nx(project) else None
        project = project_of(files, member, notes) if member else project or without_manifest(files, root, start)
        if project is None:
            return None
        framework = _named(member, project) if member else detect(files, project)
        fastify = bool(framework and framework.name == "fastify")
        seen = files.once(f"node {root} {fastify}", lambda: read_code(files, root, fastify=fastify)).copy()
        if not (framework and framework.pages):
            project.misplaced = loaded(files, root, project.development - project.dependencies)
        if project.context != root:
            _read_libraries(files, project, seen)
        note_database(files, project, seen)
        if start:
            program: Program | None = declared_program(project, start)
        elif member:
            program = built_program(files, member)
        else:
            program = find_program(files, project, framework, seen)
        if program is None:
            return _library(files, project, framework, seen, notes)
        framework = server_of(project) if program.serves else framework
        profile = _profile(files, project, framework, seen, program, notes)
        workers = () if start else tuple(_workers(files, project, seen, program))
        return Profile(**{**profile.__dict__, "workers": workers})


def _named(member: Application, project: NodeProject) -> Framework | None:
    """What the workspace's tool says that it is, else the server that it is written with."""
    said = next((framework for framework in FRAMEWORKS if framework.name == member.framework), None)
    return said or (None if member.pages else server_of(project))


def _read_libraries(files: Files, project: NodeProject, seen: Seen) -> None:
    """The settings that a program reads through its neighbours in the workspace, its port perhaps."""
    for folder in libraries(files, project.context, project.root):
        read = files.once(f"node {folder} False", partial(read_code, files, folder, fastify=False))
        seen.env += read.env
        seen.optional |= read.optional
        seen.numbers = read.numbers | seen.numbers
    resolve(seen)


def site(files: Files, root: str, into: str = "") -> NodeBuild | None:
    """How the pages of a package are built, which another program delivers; by the script that names the folder
    `into`, if there is one. None where it makes none, or needs its workspace."""
    project = read_project(files, root, Notes())
    framework = detect(files, project) if project else None
    if project is None or framework is None or project.context != root:
        return None
    script, output = next(_scripts_into(project, into), (None, None))
    found = delivery(files, project, framework)
    output = output or found.output
    if output is None:
        return None
    program = Program("", "", project.path, delivery=replace(found, output=output))
    build = _build(files, project, framework, Seen(), program, None, {})
    return replace(build, script=script or build.script, prune=False)


def _scripts_into(project: NodeProject, into: str) -> Iterator[tuple[str, str]]:
    for name, text in project.scripts.items():
        found = re.search(r"--out-?[dD]ir[= ][\"']?([\w./-]{1,200})", text)
        if found and normpath(join(project.root, found[1])) == into:
            yield name, found[1]


def _library(files: Files, project: NodeProject, framework: Framework | None, seen: Seen, notes: Notes) -> Profile:
    return Profile(
        root=project.root,
        language=_language(files, project),
        framework=framework.name if framework else None,
        kind="job",
        env=settings(seen.env, notes),
        dependencies=frozenset(project.reached),
        context=project.context,
        clues=tuple(notes.clues),
        warnings=tuple(notes.warnings),
        runnable=False,
    )


def _language(files: Files, project: NodeProject) -> str:
    typed = "typescript" in project.everything or files.exists(join(project.root, "tsconfig.json"))
    return "typescript" if typed else "javascript"


def _profile(
    files: Files, project: NodeProject, framework: Framework | None, seen: Seen, program: Program, notes: Notes
) -> Profile:
    served = program.delivery.output is not None
    listen = opened(seen)
    own = declared_port(files, project) if framework and framework.pages else None
    port, protocol = (own or static.PORT, "http") if served else _port(framework, program, seen, own)
    kind: ComponentKind = "static" if served else _kind(framework, seen, program, port)
    if kind in ("worker", "job"):
        port = None
    given = {} if served else _given(framework, program, listen, port)
    env = settings(seen.env, notes, given)
    _explain(files, project, framework, program, listen, port, notes)
    return Profile(
        root=project.root,
        language=_language(files, project),
        framework=framework.name if framework else None,
        kind=kind,
        start_command=program.shown or None,
        ports=ports(port, protocol),
        env=env,
        health=_health(files, project, seen, port, notes, served=served),
        resources=size("static" if served else framework.name if framework else "node", language="node"),
        dependencies=frozenset(project.reached),
        recipe=node_recipe(_build(files, project, framework, seen, program, port, given)),
        context=project.context,
        optional=frozenset(seen.optional),
        port_env=listen.env if listen and not served else None,
        tables=migration_commands.of_node(files, project) if port and program.delivery.output is None else "",
        clues=tuple(notes.clues),
        warnings=tuple(notes.warnings),
    )


def _port(framework: Framework | None, program: Program, seen: Seen, own: int | None) -> tuple[int | None, Protocol]:
    """`own`: what the project says elsewhere, which a server that obeys a setting is told."""
    if port := commands.port_in(program.run) or program.delivery.port:
        return port, "http"
    listen = opened(seen)
    if listen and not (framework and framework.pages and framework.name != "vite" and not program.script):
        return listen.port or (framework.port if framework else 3000), listen.protocol
    if seen.consumes:
        return None, "http"
    return ((own if framework.honours else None) or framework.port if framework else None), "http"


def _kind(framework: Framework | None, seen: Seen, program: Program, port: int | None) -> ComponentKind:
    if said := commands.kind_of(program.run) or _kind_of_script(program):
        return said
    if framework and framework.pages:
        return "web"
    if port is None or (framework is None and not seen.listens):
        return "worker"
    return "web" if seen.pages else "api"


def _kind_of_script(program: Program) -> ComponentKind | None:
    """A script called `worker`, a file called `worker.js`."""
    words = commands.words(program.run)
    named = any(_WORKER_FILE.search(word) for word in words[1:])
    return "worker" if named or (program.script and _WORKER_SCRIPT.fullmatch(program.script)) else None


def _given(framework: Framework | None, program: Program, listen: Listen | None, port: int | None) -> dict[str, str]:
    """Values that make the program listen on this port and on every address."""
    if port is None:
        return {}
    given = {name: value.format(port=port) for name, value in (framework.honours if framework else ())}
    variable = commands.port_variable(program.run) or (listen.env if listen and not given else None)
    return given | ({variable: str(port)} if variable else {})


def _explain(
    files: Files,
    project: NodeProject,
    framework: Framework | None,
    program: Program,
    listen: Listen | None,
    port: int | None,
    notes: Notes,
) -> None:
    text = files.text(project.path)
    notes.clue("language", _language(files, project), project.path if text else program.file)
    if program.shown:
        notes.clue("start_command", program.shown, program.file, program.line, 0.9 if program.script else 0.7)
    if framework:
        marker = next((name for name in framework.markers if name in project.everything), framework.name)
        notes.clue("framework", framework.name, project.path, line_of(text, f'"{marker}"'))
    if listen and port and listen.port == port:
        notes.clue("ports", port, listen.file, listen.line)
    elif port:
        notes.clue("ports", port, program.file, program.line, 0.6)
    if program.delivery.warning:
        notes.warn("adapter", program.delivery.warning, project.path)
    if port and listen and listen.host in LOOPBACK and program.delivery.output is None:
        message = f"listens on {listen.host} only, so nothing outside the container reaches it; 0.0.0.0 would do"
        notes.warn("loopback", message, listen.file, listen.line)


def _health(
    files: Files, project: NodeProject, seen: Seen, port: int | None, notes: Notes, *, served: bool
) -> HealthCheck | None:
    if served:
        return HealthCheck(type="http", path="/", port=port)
    if port is None:
        return None
    _note_health_files(files, project, seen)
    if route := health_route(seen):
        notes.clue("health", route.path, route.file, route.line)
    return health_check(seen, port)


def _note_health_files(files: Files, project: NodeProject, seen: Seen) -> None:
    """Frameworks whose files are routes."""
    for name in ("health", "healthz"):
        for pattern, prefix in [(p, "/api") for p in _HEALTH_FILES] + [(p, "") for p in _HEALTH_ROOTS]:
            for suffix in ("ts", "js", "tsx"):
                path = join(project.root, f"{pattern.format(name)}.{suffix}")
                if files.exists(path):
                    seen.route(f"{prefix}/{name}", path, 1)


def _build(
    files: Files,
    project: NodeProject,
    framework: Framework | None,
    seen: Seen,
    program: Program,
    port: int | None,
    given: dict[str, str],
) -> NodeBuild:
    first = next(iter(commands.words(program.run)), "")
    baked = sorted({read.name for read in seen.env if read.name.startswith(IN_BROWSER)})
    folder = "." if project.home == project.context else project.root.removeprefix(join(project.context, ""))
    has_manifest = bool(project.manifests)
    script = None if project.build else _build_script(project, framework)
    made = program.delivery.output or program.delivery.start or program.run.startswith("node dist/")
    step = migration_commands.of_node(files, project) if port and program.delivery.output is None else ""
    start = migration_commands.before(program.run, step, migration_commands.released(files, project.home))
    loads = framework is not None and framework.pages and program.delivery.output is None
    return NodeBuild(
        version=project.version,
        start=start,
        manager=project.manager,
        release=project.release,
        locked=project.lock is not None,
        manifests=project.manifests,
        early=project.early,
        compiles=not _COMPILED.isdisjoint(project.everything),
        folder=folder,
        name=text_at(project.package, "name") or "",
        script=script,
        command=project.build or (framework.build if framework and made and not script else ""),
        turbo=project.turbo,
        strict=project.strict,
        before=(*program.delivery.before, *migration_commands.put_off(project, script), *unbaked(project, seen)),
        skips=project.skips,
        output=program.delivery.output,
        site=replace(program.delivery.site or Site(), port=port or static.PORT),
        settings=(*program.delivery.settings, *(stand_ins(files, project, seen) if loads else ())),
        prune=program.delivery.output is None and has_manifest and not _needs_development(project, first, start),
        manager_at_run=_needs_manager(files, project, program),
        system=("openssl",) if "@prisma/client" in project.everything or "prisma" in project.everything else (),
        adds=program.adds,
        above=_lent(files, project),
        git=project.from_git,
        dated=bool(script or made) and asks_git(files, project.root),
        arguments=tuple(baked),
        port=port,
        env=tuple(given.items()),
    )


def _lent(files: Files, project: NodeProject) -> tuple[str, ...]:
    wishes = above(files, project)
    return tuple(f"{name}@{wishes[name]}" for name in sorted(loaded(files, project.root, set(wishes))))


_COMPILED = frozenset(
    {"argon2", "bcrypt", "better-sqlite3", "bufferutil", "node-sass", "sqlite3", "utf-8-validate", "zeromq"}
)


def _build_script(project: NodeProject, framework: Framework | None) -> str | None:
    """The one that is called so. Who sets up documentation gets one called `docs:build`."""
    named = next((n for n in ("build", "build:prod", "build:production", "build-prod") if n in project.scripts), None)
    if framework is None or framework.name not in DOCUMENTING:
        return named
    own = [name for name, text in project.scripts.items() if f"{framework.name} build" in text]
    return named if named in own else next((name for name in own if "build" in name), named)


def _needs_manager(files: Files, project: NodeProject, program: Program) -> bool:
    """The start command or the code calls one that Node doesn't bring with it."""
    if re.search(r"\b(?:pnpm|yarn|bun)\b", program.run):
        return True
    called = rf"\b(?:exec|spawn)\w{{0,12}}\(\s{{0,9}}[\"'`]{project.manager}\b"
    return project.manager != "npm" and any(files.grep(called, project.root, SUFFIXES))


def _needs_development(project: NodeProject, program: str, start: str) -> bool:
    """The program that is started comes from a development dependency, or what is run before it, or what it loads."""
    package = {"nest": "@nestjs/cli", "remix-serve": "@remix-run/serve"}.get(program, program)
    loaders = {"ts-node", "tsx", "tsconfig-paths", "@babel/register", "babel-register", "esm", "dotenv", "dotenv-cli"}
    hidden = bool(project.development & loaders) and program == "node"
    # Its client is made by its command when it is installed, and its tables before the program starts.
    made = "prisma" in project.development
    tool = next(iter(start.split()), "")
    started = {package, "sequelize-cli" if tool == "sequelize" else tool} & project.development
    return bool(started or project.misplaced) or hidden or made


def _workers(files: Files, project: NodeProject, seen: Seen, main: Program) -> list[Profile]:
    """Scripts beside `start` that run a worker."""
    found = [name for name in project.scripts if _WORKER_SCRIPT.fullmatch(name) and name != main.script]
    profiles = []
    for name in found[:4]:
        line = line_of(files.text(project.path), f'"{name}"')
        program = Program(shown(project, name), resolved(project, name), project.path, line, name)
        framework = None
        profiles.append(_profile(files, project, framework, seen, program, Notes()))
    return profiles
