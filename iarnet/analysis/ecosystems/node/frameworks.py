"""Node.js frameworks: how each is detected, built, and started or served as static assets."""

import re
from dataclasses import dataclass
from posixpath import normpath

from iarnet.analysis.base import RepoFiles
from iarnet.analysis.dockerfiles.static_site import NginxSite
from iarnet.analysis.ecosystems import start_commands
from iarnet.analysis.ecosystems.manifests import get_nested_mapping, get_nested_string, join_path, read_json
from iarnet.analysis.ecosystems.node.manifests import NodeProject
from iarnet.models.source_rewrite import SourceRewrite

SINGLE_PAGE_APP = NginxSite(fallback="/index.html")


@dataclass(frozen=True)
class NodeFramework:
    """A Node.js framework that is recognized by its packages.

    Attributes:
        markers: Package names that identify it.
        serves_html: It produces web pages rather than an API.
        server_env: Environment variables that configure its server; `{port}` in a value is substituted.
        build: The build command for projects without a build script.
    """

    name: str
    markers: tuple[str, ...]
    port: int = 3000
    serves_html: bool = False
    server_env: tuple[tuple[str, str], ...] = ()
    build: str = ""


@dataclass(frozen=True)
class NodeServingPlan:
    """How a built project runs: as static assets in the directory `output`, or with the command `start`."""

    output: str | None = None
    site: NginxSite | None = None
    start: str | None = None
    port: int | None = None
    warning: str | None = None
    extra_packages: tuple[str, ...] = ()
    """Packages that `start` needs and the project doesn't declare."""
    build_env: tuple[str, ...] = ()
    """Environment variables of the build, as `NAME=value`."""
    rewrites: tuple[SourceRewrite, ...] = ()
    """Changes that adapt the project to self-hosting before the build."""


_PORT_ENV = (("PORT", "{port}"),)
_HOST_PORT_ENV = (("HOST", "0.0.0.0"), *_PORT_ENV)

_PROXY_ENV = (("PROTOCOL_HEADER", "x-forwarded-proto"),)
"""Without it SvelteKit assumes HTTPS and rejects form posts from HTTP origins.

See https://svelte.dev/docs/kit/adapter-node#Environment-variables.
"""

_TANSTACK = ("@tanstack/react-start", "@tanstack/solid-start", "@tanstack/start")

# Front-end frameworks come first, because many of their projects also depend on a server library.
FRAMEWORKS = (
    NodeFramework(
        "next", ("next",), serves_html=True, server_env=(("HOSTNAME", "0.0.0.0"), *_PORT_ENV), build="next build"
    ),
    NodeFramework(
        "nuxt", ("nuxt", "nuxt3", "nuxt-edge"), serves_html=True, server_env=_HOST_PORT_ENV, build="nuxt build"
    ),
    NodeFramework("tanstack-start", _TANSTACK, serves_html=True, server_env=_HOST_PORT_ENV, build="vite build"),
    NodeFramework(
        "remix", ("@remix-run/react", "@remix-run/node", "@react-router/dev"), serves_html=True, server_env=_PORT_ENV
    ),
    NodeFramework(
        "sveltekit", ("@sveltejs/kit",), serves_html=True, server_env=_HOST_PORT_ENV + _PROXY_ENV, build="vite build"
    ),
    NodeFramework("astro", ("astro",), port=4321, serves_html=True, server_env=_HOST_PORT_ENV, build="astro build"),
    NodeFramework("gatsby", ("gatsby",), serves_html=True, build="gatsby build"),
    NodeFramework("docusaurus", ("@docusaurus/core",), serves_html=True, build="docusaurus build"),
    NodeFramework("vitepress", ("vitepress",), serves_html=True),
    NodeFramework("eleventy", ("@11ty/eleventy",), serves_html=True, build="eleventy"),
    NodeFramework("expo", ("expo",), serves_html=True),
    NodeFramework("solid-start", ("@solidjs/start", "solid-start"), serves_html=True, server_env=_HOST_PORT_ENV),
    NodeFramework("ember", ("ember-cli",), port=4200, serves_html=True),
    NodeFramework("vuepress", ("vuepress",), serves_html=True),
    NodeFramework("hexo", ("hexo",), port=4000, serves_html=True),
    NodeFramework("stencil", ("@stencil/core",), port=3333, serves_html=True),
    NodeFramework("umi", ("umi", "@umijs/max"), serves_html=True),
    NodeFramework("preact", ("preact-cli", "wmr"), serves_html=True),
    NodeFramework("brunch", ("brunch",), port=3333, serves_html=True),
    NodeFramework("sanity", ("sanity",), port=3333, serves_html=True),
    NodeFramework("angular", ("@angular/core",), port=4000, serves_html=True, server_env=_PORT_ENV, build="ng build"),
    NodeFramework("create-react-app", ("react-scripts",), serves_html=True, build="react-scripts build"),
    NodeFramework("vue-cli", ("@vue/cli-service",), serves_html=True, build="vue-cli-service build"),
    NodeFramework("strapi", ("@strapi/strapi", "strapi"), port=1337, server_env=_HOST_PORT_ENV),
    NodeFramework("keystone", ("@keystone-6/core",), server_env=_PORT_ENV),
    NodeFramework("medusa", ("@medusajs/medusa",), port=9000, server_env=_PORT_ENV),
    NodeFramework("adonis", ("@adonisjs/core",), port=3333, server_env=_HOST_PORT_ENV),
    NodeFramework("sails", ("sails",), port=1337, server_env=_PORT_ENV),
    NodeFramework("nest", ("@nestjs/core",), build="nest build"),
    NodeFramework("fastify", ("fastify",)),
    NodeFramework("hono", ("hono",)),
    NodeFramework("nitro", ("nitropack", "nitro"), serves_html=True, server_env=_HOST_PORT_ENV),
    NodeFramework("koa", ("koa",)),
    NodeFramework("hapi", ("@hapi/hapi",)),
    NodeFramework("express", ("express",)),
    NodeFramework("apollo", ("@apollo/server", "apollo-server"), port=4000),
    NodeFramework("vite", ("vite",), serves_html=True, build="vite build"),
    NodeFramework("parcel", ("parcel", "parcel-bundler"), port=1234, serves_html=True),
    NodeFramework("webpack", ("webpack-dev-server", "webpack-dev-middleware"), serves_html=True),
)
BUNDLERS = ("vite", "parcel", "webpack")
"""General-purpose bundlers, which may also build just the assets of a server."""
SERVER_FRAMEWORKS = (
    "strapi",
    "keystone",
    "medusa",
    "adonis",
    "sails",
    "nest",
    "fastify",
    "hono",
    "koa",
    "hapi",
    "express",
    "apollo",
)
_DEV_SERVER_COMMAND = re.compile(
    r"^(?:vite|next dev|nuxt dev|nuxi dev|astro dev|ng serve|react-scripts start|vue-cli-service serve|gatsby develop"
    r"|docusaurus start|vitepress dev|webpack(?:-dev-server| serve)|node build/dev-server"
    r"|expo start|ember (?:s|serve|server)|hexo server|vuepress dev|stencil build|umi dev|max dev|brunch watch"
    r"|wmr|preact watch|vinxi (?:dev|start)|nitro(?:pack)? dev|sanity (?:dev|start)"
    r"|parcel|nest start|remix dev|remix vite:dev"
    r"|svelte-kit dev|react-router dev|vite dev|npm run dev|yarn dev|pnpm (?:run )?dev|eleventy"
    r"|npx @11ty/eleventy)\b(?! preview)"
)


def detect_framework(files: RepoFiles, project: NodeProject) -> NodeFramework | None:
    """Return the project's framework, choosing between a front-end and a server framework if it has both."""
    found = [
        f for f in FRAMEWORKS if project.all_dependencies & set(f.markers) and _is_framework_in_use(files, f, project)
    ]
    if lacks_production_start_script(project) and any(f.name in BUNDLERS for f in found):
        # A server library in `devDependencies` may only implement the development server.
        found = [f for f in found if f.name not in SERVER_FRAMEWORKS or project.dependencies & set(f.markers)]
    server = next((f for f in found if f.name in SERVER_FRAMEWORKS), None)
    if (found and found[0].name == "vite") or not server:
        return found[0] if found else None
    # A package that serves its own single-page application counts as a server.
    return (
        server
        if found[0].name in ("create-react-app", "vue-cli", "angular") and not lacks_production_start_script(project)
        else found[0]
    )


def find_server_framework(project: NodeProject) -> NodeFramework | None:
    """Return the project's server framework, regardless of any front-end framework."""
    return next(
        (f for f in FRAMEWORKS if f.name in SERVER_FRAMEWORKS and project.all_dependencies & set(f.markers)), None
    )


def _is_framework_in_use(files: RepoFiles, framework: NodeFramework, project: NodeProject) -> bool:
    """Return whether the project really uses the framework to produce a web application.

    Expo targets mobile devices by default, a bundler may build anything, and a Next.js component library has no
    pages.
    """
    if framework.name == "expo":
        return any("expo export" in script for script in project.scripts.values())
    if framework.name == "next":
        has_script = any(re.search(r"\bnext\b", script) for script in project.scripts.values())
        return has_script or any(files.paths(join_path(project.root, directory), 3) for directory in _NEXT_PAGE_DIRS)
    if framework.name == "vite":
        return not _VITE_LIBRARY_MODE.search(_read_config_scripts(files, project.root)) and bool(
            _html_entry_points(files, project.root)
        )
    if framework.name == "webpack" and "html-webpack-plugin" in project.all_dependencies:
        return lacks_production_start_script(project)
    return framework.name not in BUNDLERS or (lacks_production_start_script(project) and "start" in project.scripts)


_NEXT_PAGE_DIRS = ("app", "pages", "src/app", "src/pages")
_VITE_LIBRARY_MODE = re.compile(r"\blib\s{0,9}:\s{0,9}\{")


def _html_entry_points(files: RepoFiles, root: str) -> list[str]:
    """Return the `index.html` files that can be a bundler's entry point."""
    return files.find_by_name(("index.html",), root, 3)


def lacks_production_start_script(project: NodeProject) -> bool:
    """Return whether the `start` script is missing or runs a development server."""
    start = project.scripts.get("start", "")
    return not start or bool(_DEV_SERVER_COMMAND.match(re.sub(r"^(?:cross-env\s+)?(?:\w+=\S+\s+)*", "", start)))


def plan_node_serving(files: RepoFiles, project: NodeProject, framework: NodeFramework) -> NodeServingPlan:
    """Return how the framework's conventions and config files run the project; empty for a plain server."""
    config = _read_config_scripts(files, project.root)
    if convention := _PLANNERS.get(framework.name):
        return convention(project, config)
    if framework.name == "angular":
        return _plan_angular(files, project)
    if framework.name == "vite":
        flag = re.search(r"--outDir[= ][\"']?(?:\./)?([\w./-]+)", project.scripts.get("build", ""))
        found = flag or _OUT_DIR.search(config)
        return NodeServingPlan(output=(found[1] if found else "dist"), site=SINGLE_PAGE_APP)
    if framework.name in DOCS_GENERATORS:
        return NodeServingPlan(output=_docs_output_dir(files, project, framework.name), site=NginxSite())
    output, site = _STATIC_OUTPUTS.get(framework.name, (None, None))
    # With `CI` set, Create React App treats lint warnings as errors, unlike on a developer's machine.
    build_env = ("CI=false",) if framework.name == "create-react-app" else ()
    return NodeServingPlan(output=output, site=site, build_env=build_env)


DOCS_GENERATORS = ("vitepress", "vuepress")
"""Documentation generators. They often share a package with a library that has its own build script."""


def _docs_output_dir(files: RepoFiles, project: NodeProject, name: str) -> str:
    """Return the docs output directory: the configured `outDir`, else `dist` next to the config file."""
    argument = re.search(rf"\b{name} build[ \t]{{1,9}}([\w./][\w./-]{{0,200}})", "\n".join(project.scripts.values()))
    candidates = (
        directory
        for directory in (".", "docs", "src")
        if files.has_prefix(join_path(project.root, join_path(directory, f".{name}/")))
    )
    directory = normpath(argument[1]) if argument else next(candidates, ".")
    config_dir = join_path(project.root, join_path(directory, f".{name}"))
    texts = (files.text(path) or "" for path in files.paths(config_dir, 1) if "/config." in path)
    out_dir = next((found for text in texts if (found := _DOCS_OUT_DIR.search(text[:100_000]))), None)
    return normpath(join_path(directory, out_dir[1] if out_dir else f".{name}/dist"))


_DOCS_OUT_DIR = re.compile(r"^\s{0,20}outDir\s{0,9}:\s{0,9}[\"'](\.?[\w./-]{1,200})[\"']", re.MULTILINE)
# `outDir` only applies within the `build` section.
_OUT_DIR = re.compile(
    r"\bbuild\s{0,9}:\s{0,9}\{(?:[^{}]|\{[^{}]{0,500}\}){0,500}?\boutDir\s{0,9}:\s{0,9}[\"'](?:\./)?([\w./-]+)[\"']"
)
_STATIC_OUTPUTS = {
    "gatsby": ("public", NginxSite()),
    "docusaurus": ("build", NginxSite()),
    "eleventy": ("_site", NginxSite()),
    "create-react-app": ("build", SINGLE_PAGE_APP),
    "vue-cli": ("dist", SINGLE_PAGE_APP),
    "expo": ("dist", SINGLE_PAGE_APP),
    "webpack": ("dist", SINGLE_PAGE_APP),
    "parcel": ("dist", SINGLE_PAGE_APP),
    "ember": ("dist", SINGLE_PAGE_APP),
    "hexo": ("public", NginxSite()),
    "stencil": ("www", SINGLE_PAGE_APP),
    "umi": ("dist", SINGLE_PAGE_APP),
    "preact": ("build", SINGLE_PAGE_APP),
    "brunch": ("public", SINGLE_PAGE_APP),
    "sanity": ("dist", SINGLE_PAGE_APP),
}


def find_dev_port(files: RepoFiles, project: NodeProject, scripts: tuple[str, ...]) -> int | None:
    """Return the development port in the scripts, `.env` or config files; users know the app by that port."""
    candidates = [start_commands.parse_port(project.scripts.get(name, "")) for name in scripts]
    candidates += [
        _search_port(_ENV_PORT, files.text(join_path(project.root, name))) for name in (".env", ".env.production")
    ]
    candidates.append(_search_port(_CONFIG_PORT, _read_config_scripts(files, project.root)))
    candidates.append(_search_port(_JSON_PORT, files.text(join_path(project.root, "angular.json"))))
    return next((port for port in candidates if port and port >= _FIRST_UNPRIVILEGED_PORT), None)


_FIRST_UNPRIVILEGED_PORT = 1024
_ENV_PORT = re.compile(r"^PORT[ \t]*=[ \t]*[\"']?(\d{2,5})\b", re.MULTILINE)
_CONFIG_PORT = re.compile(r"\b(?:dev)?[sS]erver\s{0,9}:\s{0,9}\{[^{}]{0,400}?\bport\s{0,9}:\s{0,9}(\d{2,5})\b")
_JSON_PORT = re.compile(r"\"serve\"[^{]{0,40}\{[^{}]{0,400}\{[^{}]{0,400}?\"port\":\s{0,9}(\d{2,5})\b")


def _search_port(pattern: re.Pattern[str], text: str | None) -> int | None:
    found = pattern.search((text or "")[:200_000])
    return int(found[1]) if found and int(found[1]) < 65536 else None


def _read_config_scripts(files: RepoFiles, root: str) -> str:
    """Return the concatenated text of the `*.config.*` scripts in `root`."""
    texts = [files.text(path) or "" for path in files.paths(root, 1) if re.search(r"\.config\.[cm]?[jt]s$", path)]
    return "\n".join(texts)[:200_000]


def _plan_next(project: NodeProject, config: str) -> NodeServingPlan:
    if re.search(r"output\s*:\s*[\"']export[\"']", config):
        return NodeServingPlan(output="out", site=NginxSite())
    return NodeServingPlan(start="next start")


def _plan_nuxt(project: NodeProject, config: str) -> NodeServingPlan:
    if "nuxt generate" in project.scripts.get("build", "") or "nuxi generate" in project.scripts.get("build", ""):
        return NodeServingPlan(output=".output/public", site=NginxSite())
    return NodeServingPlan(start="node .output/server/index.mjs")


def _plan_remix(project: NodeProject, config: str) -> NodeServingPlan:
    if re.search(r"ssr\s*:\s*false", config):
        return NodeServingPlan(output="build/client", site=SINGLE_PAGE_APP)
    serve = "react-router-serve" if "@react-router/dev" in project.all_dependencies else "remix-serve"
    return NodeServingPlan(start=f"{serve} ./build/server/index.js")


def _plan_sveltekit(project: NodeProject, config: str) -> NodeServingPlan:
    if "adapter-static" in config:
        fallback = re.search(r"fallback\s*:\s*[\"']([\w./-]+)[\"']", config)
        return NodeServingPlan(output="build", site=NginxSite(f"/{fallback[1]}" if fallback else None))
    if "adapter-node" in config:
        return NodeServingPlan(start="node build")
    if "adapter-auto" in config or "adapter-auto" in " ".join(project.all_dependencies):
        # adapter-auto picks an adapter from the environment; this variable selects adapter-node.
        return NodeServingPlan(start="node build", build_env=("GCP_BUILDPACKS=1",))
    message = "The SvelteKit adapter builds no standalone server, so `vite preview` serves the app. Use adapter-node."
    return NodeServingPlan(start="vite preview --host 0.0.0.0 --port 4173", port=4173, warning=message)


def _plan_nitro(project: NodeProject, config: str) -> NodeServingPlan:
    return NodeServingPlan(start="node .output/server/index.mjs")


def _plan_tanstack(project: NodeProject, config: str) -> NodeServingPlan:
    """Return Nitro's server if it is used; otherwise the build is only a request handler, which srvx serves."""
    if "nitro" in config or "nitro" in project.all_dependencies or "vinxi" in project.all_dependencies:
        return NodeServingPlan(start="node .output/server/index.mjs")
    return NodeServingPlan(start="srvx --prod -s ../client dist/server/server.js", extra_packages=("srvx",))


def _plan_astro(project: NodeProject, config: str) -> NodeServingPlan:
    if "@astrojs/node" in config:
        return NodeServingPlan(start="node ./dist/server/entry.mjs")
    if _ASTRO_SERVER_OUTPUT.search(config):
        return NodeServingPlan(
            start="node ./dist/server/entry.mjs", rewrites=(_replace_astro_adapter(project, config),)
        )
    return NodeServingPlan(output="dist", site=NginxSite())


def _replace_astro_adapter(project: NodeProject, config: str) -> SourceRewrite:
    """Return a rewrite that replaces Astro's cloud adapter with the Node.js adapter of a matching version."""
    version_range = get_nested_string(project.package, "dependencies", "astro") or get_nested_string(
        project.package, "devDependencies", "astro"
    )
    major = re.search(r"\d{1,3}", version_range or "")
    release = _NODE_ADAPTER_BY_ASTRO.get(major[0] if major else "", "latest")
    add = "install --no-audit --no-fund" if project.manager == "npm" else "add"
    code = "import site from './cloud.$f'; import node from '@astrojs/node'; "
    code += "export default { ...site, adapter: node({ mode: 'standalone' }) };"
    patch_config = f'f=$(ls astro.config.*) && mv $f cloud.$f && echo "{code}" > $f'
    adapter = re.search(r"\badapter\s{0,9}:\s{0,9}\w{1,40}", config)
    return SourceRewrite(
        file=join_path(project.root, "astro.config.*"),
        old=adapter[0] if adapter else "adapter: undefined",
        new="adapter: node({ mode: 'standalone' })",
        reason="Astro builds a standalone server only with @astrojs/node",
        step=f"{project.manager} {add} @astrojs/node@{release} && {patch_config}",
    )


_NODE_ADAPTER_BY_ASTRO = {"3": "6", "4": "8", "5": "9", "6": "10"}
_ASTRO_SERVER_OUTPUT = re.compile(r"\boutput\s{0,9}:\s{0,9}[\"'](?:server|hybrid)[\"']")


_PLANNERS = {
    "next": _plan_next, "nuxt": _plan_nuxt, "remix": _plan_remix, "sveltekit": _plan_sveltekit, "astro": _plan_astro,
    "tanstack-start": _plan_tanstack, "solid-start": _plan_nitro, "nitro": _plan_nitro,
}  # fmt: skip


def _plan_angular(files: RepoFiles, project: NodeProject) -> NodeServingPlan:
    """Return the output of the first application in `angular.json`, in its builder's directory layout."""
    projects = get_nested_mapping(read_json(files, join_path(project.root, "angular.json")), "projects")
    name, app_config = next(iter(projects.items()), ("app", {}))
    build = get_nested_mapping(app_config, "architect", "build") or get_nested_mapping(app_config, "targets", "build")
    path = (
        get_nested_string(build, "options", "outputPath")
        or get_nested_string(build, "options", "outputPath", "base")
        or f"dist/{name}"
    )
    has_browser_dir = (get_nested_string(build, "builder") or "").endswith(":application")
    if "@angular/ssr" in project.all_dependencies and get_nested_mapping(build, "options").get("ssr"):
        return NodeServingPlan(start=f"node {path}/server/server.mjs")
    return NodeServingPlan(output=f"{path}/browser" if has_browser_dir else path, site=SINGLE_PAGE_APP)
