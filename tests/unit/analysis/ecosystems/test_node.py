import json

import pytest

from iarnet.analysis.base import ProjectProfile
from iarnet.analysis.ecosystems.node.detector import NodeDetector
from iarnet.errors import InvalidComponent
from tests.unit.analysis.ecosystems.detection import (
    detect,
    env_values,
    evidence_for,
    first_port,
    optional_env,
    package_json,
    required_env,
    try_detect,
    warning_codes,
)

DETECTOR = NodeDetector()
EXPRESS = "const app = require('express')()\napp.listen(process.env.PORT || 3001)\n"


def project(code: str = "", *packages: str, file: str = "index.js", **content: object) -> dict[str, str]:
    content = {"scripts": {"start": f"node {file}"}, **content}
    return {"package.json": package_json(dependencies=dict.fromkeys(packages, "1"), **content), file: code}


@pytest.mark.parametrize(
    "files", [{}, {"main.py": ""}, {"index.html": "", "main.js": "alert(1)"}, {"a/package.json": "{}"}]
)
def test_ignores_other_directories(files: dict[str, str]) -> None:
    assert try_detect(DETECTOR, files) is None


@pytest.mark.parametrize(
    ("packages", "framework", "kind", "expected_port"),
    [
        (("express",), "express", "api", 3001),
        (("koa",), "koa", "api", 3001),
        (("fastify",), "fastify", "api", 3001),
        (("@hapi/hapi",), "hapi", "api", 3001),
        (("hono", "@hono/node-server"), "hono", "api", 3001),
        ((), None, "api", 3001),
    ],
)
def test_servers(packages: tuple[str, ...], framework: str | None, kind: str, expected_port: int) -> None:
    profile = detect(DETECTOR, project(EXPRESS, *packages))
    assert (profile.framework, profile.kind, first_port(profile)) == (framework, kind, expected_port)
    assert (profile.start_command, env_values(profile)) == ("npm run start", {"PORT": "3001"})
    assert 'CMD ["node", "index.js"]' in (profile.generated_dockerfile or "")
    assert evidence_for(profile, "ports") == ("3001", "index.js", 2)


def test_strapi_port_and_env_helper() -> None:
    config = "export default ({ env }) => ({ port: env.int('PORT', 1337), app: { keys: env.array('APP_KEYS') } })"
    files = {"package.json": package_json(scripts={"start": "strapi start"}, dependencies={"@strapi/strapi": "5"})}
    profile = detect(DETECTOR, {**files, "config/server.ts": config})
    assert (profile.framework, profile.kind, first_port(profile)) == ("strapi", "api", 1337)
    assert env_values(profile) == {"HOST": "0.0.0.0", "PORT": "1337"}
    assert "APP_KEYS" in optional_env(profile)


@pytest.mark.parametrize(
    ("name", "scripts", "more", "start", "expected_port"),
    [
        ("next", {"build": "next build", "start": "next start"}, {}, "npm run start", 3000),
        ("next", {"build": "next build", "start": "next start -p 3005"}, {}, "npm run start", 3005),
        ("next", {"dev": "next dev", "build": "next build"}, {}, "next start", 3000),
        ("nuxt", {"build": "nuxt build"}, {}, "node .output/server/index.mjs", 3000),
        ("@remix-run/react", {"build": "x", "start": "remix-serve ./build/index.js"}, {}, "npm run start", 3000),
        ("@sveltejs/kit", {"build": "x"}, {"svelte.config.js": "import 'adapter-node'"}, "node build", 3000),
        ("astro", {"build": "x"}, {"a.config.js": "import '@astrojs/node'"}, "node ./dist/server/entry.mjs", 4321),
        ("@nestjs/core", {"build": "x", "start": "nest start", "start:prod": "a"}, {}, "npm run start:prod", 3000),
        ("@nestjs/core", {"build": "nest build", "start": "nest start"}, {}, "node dist/main", 3000),
    ],
)  # fmt: skip
def test_frameworks_with_a_server(
    name: str, scripts: dict[str, str], more: dict[str, str], start: str, expected_port: int
) -> None:
    files = {"package.json": package_json(scripts=scripts, dependencies={name: "1"}), **more}
    profile = detect(DETECTOR, files)
    assert (profile.start_command, first_port(profile)) == (start, expected_port)
    assert env_values(profile).get("PORT", str(expected_port)) == str(expected_port)
    assert '"npm", "run", "build"' in (profile.generated_dockerfile or "")


@pytest.mark.parametrize(
    ("name", "more", "output"),
    [
        ("vite", {}, "dist"),
        ("vite", {"vite.config.ts": "export default { build: { outDir: './web-out' } }"}, "web-out"),
        ("vite", {"vite.config.ts": "export default { build: { x: { y: 1 }, outDir: 'out' } }"}, "out"),
        ("vite", {"vite.config.ts": "export default { outDir: 'nowhere' }"}, "dist"),
        ("react-scripts", {}, "build"),
        ("@vue/cli-service", {}, "dist"),
        ("gatsby", {}, "public"),
        ("@docusaurus/core", {}, "build"),
        ("@11ty/eleventy", {}, "_site"),
        ("astro", {}, "dist"),
        ("next", {"app/page.jsx": "", "next.config.js": "module.exports = { output: 'export' }"}, "out"),
        ("@sveltejs/kit", {"svelte.config.js": "import a from '@sveltejs/adapter-static'"}, "build"),
        (
            "@angular/core",
            {"angular.json": json.dumps({"projects": {"shop": {"architect": {"build": {}}}}})},
            "dist/shop",
        ),
    ],
)
def test_frameworks_with_static_output(name: str, more: dict[str, str], output: str) -> None:
    files = {
        "package.json": package_json(scripts={"build": "x"}, devDependencies={name: "1"}),
        "index.html": "",
        **more,
    }
    profile = detect(DETECTOR, files)
    assert (profile.kind, first_port(profile), profile.env) == ("static", 8080, ())
    assert f"COPY --from=build /app/{output} /usr/share/nginx/html" in (profile.generated_dockerfile or "")
    assert profile.health
    assert profile.health.path == "/"


def test_astro_cloud_adapter_is_replaced_with_node_adapter() -> None:
    config = "import vercel from '@astrojs/vercel'\nexport default { output: 'server', adapter: vercel() }"
    manifest = package_json(scripts={"build": "astro build"}, dependencies={"astro": "5"})
    profile = detect(DETECTOR, {"package.json": manifest, "astro.config.mjs": config})
    assert profile.start_command == "node ./dist/server/entry.mjs"
    dockerfile = profile.generated_dockerfile or ""
    assert (
        dockerfile.index("@astrojs/node@9 && ")
        < dockerfile.index("adapter: node(")
        < dockerfile.index('"run", "build"')
    )


def test_uses_framework_build_command_without_a_build_script() -> None:
    files = {"package.json": package_json(dependencies={"next": "14"}), "pages/index.jsx": ""}
    dockerfile = detect(DETECTOR, files).generated_dockerfile or ""
    assert 'COPY . .\nRUN ["npx", "next", "build"]\nRUN ["npm", "prune", "--omit=dev"]' in dockerfile


def test_build_script_sets_the_output_directory() -> None:
    scripts = {"build": "tsc -b && vite build --outDir out"}
    files = {"package.json": package_json(scripts=scripts, devDependencies={"vite": "6"}), "index.html": ""}
    assert "COPY --from=build /app/out /usr/share/nginx/html" in (detect(DETECTOR, files).generated_dockerfile or "")


def test_frontend_with_its_own_server() -> None:
    files = {
        "package.json": package_json(scripts={"build": "x", "start": "node server.js"}, dependencies={"express": "4"},
                                devDependencies={"vite": "5"}),
        "index.html": "", "server.js": "const app = express()\napp.use(express.static('dist'))\napp.listen(4100)\n",
    }  # fmt: skip
    profile = detect(DETECTOR, files)
    assert (profile.framework, profile.kind, first_port(profile)) == ("express", "web", 4100)


def test_browser_variables_become_build_arguments() -> None:
    files = {
        "package.json": package_json(scripts={"build": "vite build"}, devDependencies={"vite": "5"}),
        "index.html": "",
        "src/main.ts": "fetch(import.meta.env.VITE_API_URL ?? '/api'); console.log(import.meta.env.DEV)",
    }
    profile = detect(DETECTOR, files)
    assert optional_env(profile) == {"VITE_API_URL"}
    assert "ARG VITE_API_URL\nRUN" in (profile.generated_dockerfile or "")


ENV_READS = """
const { DATABASE_URL, LEVEL = "info", NAME: name } = process.env;
const a = process.env.SOME || 'fallback', b = process.env["BRACKETS"] ?? 5, c = process.env.SURE!;
if (!process.env.CHECKED) { throw new Error('x') }
config.get<string>('NEST', 'x'); config.getOrThrow('NEST_SURE');
const schema = z.object({
  ZOD: z.string().url(),
  ZOD_OPTIONAL: z.string().optional(),
  ZOD_PORT: z.coerce.number().default(3030),
  ZOD_LATER:
    process.env.NODE_ENV === "production"
      ? z.string().min(1)
      : z.string().min(1).optional(),
}).parse(process.env)
if (process.env.NODE_ENV === 'production') {}
"""
OPTIONAL_ENV_READS = """
const schema = z.object({
  LONG: z
    .string()
    .transform((value) =>
      value.split(",")
    )
    .optional(),
  ...(providers.includes('ldap') ? { // of a company
    LDAP_URL: z.string().url(),
  } : {}),
  NEEDED: z
    .string(),
}).parse(process.env)
const a = { id: process.env.GITLAB_CLIENT_ID!, secret: process.env.GITLAB_CLIENT_SECRET! }
const b = { id: process.env.GOOGLE_CLIENT_ID!, secret: process.env.GOOGLE_CLIENT_SECRET! }
"""


@pytest.mark.parametrize("schema", ["prisma/schema.prisma", "src/db/schema.prisma"])
def test_prisma_schema_is_copied_before_install(schema: str) -> None:
    """The Prisma CLI, a development dependency, needs the schema during installation."""
    files = project(EXPRESS, "express", "@prisma/client", devDependencies={"prisma": "5"})
    dockerfile = detect(DETECTOR, files | {schema: "", "package-lock.json": "{}"}).generated_dockerfile or ""
    assert schema in dockerfile[: dockerfile.index("npm ci")]
    assert "--omit=dev" not in dockerfile


def test_joi_variables_are_required_only_if_marked() -> None:
    """The schema may be in a separate file, as is usual with NestJS."""
    schema = """
export const checked = Joi.object({
  NODE_ENV: Joi.string().valid('production').required(),
  MAIL_FROM: Joi.string().required().description('who writes'),
  MAIL_HOST: Joi.string(),
  LIMIT: Joi.number().default(7),
});
"""
    profile = detect(DETECTOR, project(EXPRESS, "express", "joi") | {"checked.js": schema})
    assert (required_env(profile), optional_env(profile) - {"PORT"}) == ({"MAIL_FROM"}, {"MAIL_HOST", "LIMIT"})


def test_conditional_and_oauth_variables_are_optional() -> None:
    """OAuth credentials become optional once there are three providers."""
    assert required_env(detect(DETECTOR, project(OPTIONAL_ENV_READS, "express"))) == {
        "NEEDED", "GITLAB_CLIENT_ID", "GITLAB_CLIENT_SECRET", "GOOGLE_CLIENT_ID", "GOOGLE_CLIENT_SECRET",
    }  # fmt: skip
    third = (
        OPTIONAL_ENV_READS + "const c = { id: process.env.SLACK_CLIENT_ID, secret: process.env.SLACK_CLIENT_SECRET }"
    )
    assert required_env(detect(DETECTOR, project(third, "express"))) == {"NEEDED"}


def test_detects_environment_variables() -> None:
    profile = detect(DETECTOR, project(ENV_READS, "express"))
    assert required_env(profile) == {"SURE", "CHECKED", "NEST_SURE", "ZOD", "ZOD_LATER"}
    assert optional_env(profile) == {
        "DATABASE_URL", "LEVEL", "NAME", "SOME", "BRACKETS", "NEST", "ZOD_OPTIONAL", "ZOD_PORT",
    }  # fmt: skip
    assert evidence_for(profile, "env.SOME") == ("fallback", "index.js", 3)
    assert evidence_for(profile, "env.ZOD_PORT") == ("3030", "index.js", 9)


@pytest.mark.parametrize(
    ("code", "expected_port"),
    [
        ("app.listen(4001)", 4001),
        ("app.listen('4002', '0.0.0.0')", 4002),
        ("app.listen(Number(process.env.PORT) || 4003, () => {})", 4003),
        ("const port = parseInt(process.env.PORT ?? '4004', 10)\napp.listen(port)", 4004),
        ("const config = { port: process.env.PORT || 4005 }\nserver.listen(config.port)", 4005),
        ("app.set('port', process.env.PORT || 4006)\napp.listen(app.get('port'))", 4006),
        ("fastify.listen({ port: 4007, host: '0.0.0.0' })", 4007),
        ("const { PORT = 4008 } = process.env\napp.listen(PORT)", 4008),
        ("Bun.serve({ port: 4009, fetch() {} })", 4009),
        ("const wss = new WebSocketServer({ port: 4010 })", 4010),
        ("server.bindAsync('0.0.0.0:50051', creds)", 50051),
        ("app.listen(process.env.PORT)", 3000),
        ("emitter.listen(handler)", 3000),
    ],
)
def test_ports_in_code(code: str, expected_port: int) -> None:
    assert first_port(detect(DETECTOR, project(code, "express"))) == expected_port


@pytest.mark.parametrize(
    ("code", "path"),
    [
        ("app.get('/health', f)", "/health"),
        ("const web = express()\nweb.get('/healthz', f)", "/healthz"),
        ("router.get('/health', f)", None),
        ("if (req.url === '/ready') {}", "/ready"),
        ("@Controller('health')\nclass H {\n  @Get()\n  f() {}\n}\napp.setGlobalPrefix('api')", "/api/health"),
        ("app.get('/articles', f)", None),
    ],
)
def test_health_routes(code: str, path: str | None) -> None:
    profile = detect(DETECTOR, project(code + "\napp.listen(1234)", "express"))
    assert (profile.health.path if profile.health else None) == path


def test_file_based_health_route() -> None:
    files = {"package.json": package_json(dependencies={"next": "1"}), "src/app/api/health/route.ts": ""}
    health = detect(DETECTOR, files).health
    assert health
    assert (health.path, health.port) == ("/api/health", 3000)


def test_fastify_without_a_host_is_on_loopback() -> None:
    assert warning_codes(detect(DETECTOR, project("app.listen({ port: 3000 })", "fastify"))) == ["loopback"]
    assert warning_codes(detect(DETECTOR, project("app.listen({ port: 3000, host: '::' })", "fastify"))) == []


@pytest.mark.parametrize(
    ("files", "steps"),
    [
        ({"package-lock.json": "{}"}, ["RUN npm ci", "|| npm ci --no-audit --no-fund --omit=dev --legacy-peer-deps"]),
        ({}, ["RUN npm install", "|| npm install --no-audit --no-fund --omit=dev --legacy-peer-deps"]),
        (
            {"yarn.lock": "# yarn lockfile v1"},
            ['"yarn@1"', '"install", "--frozen-lockfile", "--production", "--network-timeout", "600000"]'],
        ),
        ({"yarn.lock": "__metadata:\n  version: 8"}, ['"@yarnpkg/cli-dist@4"', '"install", "--immutable"]']),
        ({"yarn.lock": "__metadata:\n  version: 6"}, ['"@yarnpkg/cli-dist@3"']),
        (
            {"pnpm-lock.yaml": "lockfileVersion: '6.0'"},
            ['"pnpm@8"', '"install", "--frozen-lockfile", "--prod"]'],
        ),
        ({"pnpm-lock.yaml": "lockfileVersion: '9.0'"}, ['"pnpm@9"']),
        ({"bun.lockb": "x"}, ['"bun@1"', '"install", "--frozen-lockfile", "--production"]']),
    ],
)
def test_uses_package_manager_of_the_lock_file(files: dict[str, str], steps: list[str]) -> None:
    dockerfile = detect(DETECTOR, project(EXPRESS, "express") | files).generated_dockerfile or ""
    assert all(step in dockerfile for step in steps)
    assert dockerfile.index(steps[-1]) < dockerfile.index("COPY . .")


def test_package_manager_of_the_manifest_wins_over_the_lock() -> None:
    files = project(EXPRESS, "express", packageManager="pnpm@10.1.0+sha1.x") | {"package-lock.json": "{}"}
    assert '"pnpm@10.1.0"' in (detect(DETECTOR, files).generated_dockerfile or "")
    files["package.json"] = files["package.json"].replace("pnpm@10.1.0+sha1.x", "yarn@1.22.22")
    assert '"yarn@1"' in (detect(DETECTOR, files).generated_dockerfile or "")


def test_install_scripts_get_all_source_files() -> None:
    scripts = {"start": "node index.js", "postinstall": "node setup.js"}
    dockerfile = detect(DETECTOR, project(EXPRESS, "express", scripts=scripts)).generated_dockerfile or ""
    assert dockerfile.index("COPY . .") < dockerfile.index("npm install")


@pytest.mark.parametrize(
    ("version_range", "version"),
    [("20", 20), ("v20.11.1", 20), (">=18", 22), ("18.x || 20.x", 20), ("^20", 20), (">=23", 24), ("lts/iron", 20),
     ("16", 18), ("*", 22), (">=18 <21", 18), ("99", 24)],
)  # fmt: skip
def test_versions(version_range: str, version: int) -> None:
    dockerfile = (
        detect(DETECTOR, project(EXPRESS, "express", engines={"node": version_range})).generated_dockerfile or ""
    )
    assert dockerfile.startswith(f"FROM node:{version}-slim AS build\n")


@pytest.mark.parametrize(
    ("scripts", "command"),
    [
        (
            {"start": "NODE_ENV=production node index.js"},
            'CMD ["/bin/sh", "-c", "exec env NODE_ENV=production node index.js"]',
        ),
        ({"start": "node a.js && node index.js"}, 'CMD ["/bin/sh", "-c", "node a.js && exec node index.js"]'),
        ({"start": "nodemon index.js"}, 'CMD ["node", "index.js"]'),
        ({"start": "npm run serve", "serve": "node index.js"}, 'CMD ["node", "index.js"]'),
        ({"start": "node index.js", "prestart": "node a.js"}, 'CMD ["npm", "run", "start"]'),
        ({"start": "ts-node index.ts"}, 'CMD ["ts-node", "index.ts"]'),
    ],
)
def test_start_script_resolves_to_its_command(scripts: dict[str, str], command: str) -> None:
    profile = detect(DETECTOR, project(EXPRESS, "express", scripts=scripts))
    assert command in (profile.generated_dockerfile or "")
    assert profile.start_command == "npm run start"


def test_dev_dependencies_needed_at_run_time_are_not_pruned() -> None:
    scripts = {"start": "ts-node index.ts", "build": "x"}
    unpruned = (
        detect(
            DETECTOR, project(EXPRESS, "express", scripts=scripts, devDependencies={"ts-node": "1"})
        ).generated_dockerfile
        or ""
    )
    assert "prune" not in unpruned
    pruned = (
        detect(
            DETECTOR, project(EXPRESS, "express", scripts={"start": "node index.js", "build": "tsc"})
        ).generated_dockerfile
        or ""
    )
    assert '"npm", "prune", "--omit=dev"' in pruned


def test_skips_browser_downloads_of_test_tools() -> None:
    dockerfile = (
        detect(
            DETECTOR, project(EXPRESS, "express", devDependencies={"cypress": "10", "puppeteer": "24"})
        ).generated_dockerfile
        or ""
    )
    assert "ARG CYPRESS_INSTALL_BINARY=0\nARG PUPPETEER_SKIP_DOWNLOAD=1\n" in dockerfile.split("RUN")[0]
    used = detect(DETECTOR, project(EXPRESS, "express", "puppeteer")).generated_dockerfile or ""
    assert "PUPPETEER_SKIP_DOWNLOAD" not in used


@pytest.mark.parametrize(
    ("configuration", "command"),
    [
        ({"turbo.json": "{}"}, 'COPY . .\nRUN ["npx", "turbo", "run", "build", "--filter=web..."]\nWORKDIR'),
        ({"turbo.json": '{"tasks": {}}'}, '"--filter=web...", "--env-mode=loose"]\nWORKDIR'),
        ({}, 'WORKDIR /app/apps/web\nRUN ["npm", "run", "build"]'),
    ],
)
def test_builds_with_turborepo_only_if_configured(configuration: dict[str, str], command: str) -> None:
    root_package = package_json(workspaces=["apps/*"], devDependencies={"turbo": "2"})
    member = package_json(name="web", scripts={"build": "next build"}, dependencies={"next": "14"})
    files = {
        "package.json": root_package,
        "apps/web/package.json": member,
        "apps/web/pages/index.js": "",
        **configuration,
    }
    assert command in (detect(DETECTOR, files, "apps/web").generated_dockerfile or "")


def test_installs_package_manager_that_the_code_calls() -> None:
    lock = {"pnpm-lock.yaml": "lockfileVersion: '9.0'\n"}
    calls = "import { execSync } from 'child_process'\nexecSync('pnpm --version')\n" + EXPRESS
    for code, installed in ((calls, True), (EXPRESS, False)):
        last = (detect(DETECTOR, project(code, "express") | lock).generated_dockerfile or "").split("\n\n")[-1]
        assert ('"--global", "--force", "pnpm@' in last) == installed


@pytest.mark.parametrize(
    ("files", "start"),
    [
        ({"package.json": package_json(main="lib/web.js"), "lib/web.js": EXPRESS}, "node lib/web.js"),
        (
            {"package.json": package_json(dependencies={"express": "4"}), "src/server.js": EXPRESS},
            "node src/server.js",
        ),
        ({"package.json": package_json(), "src/index.ts": "serve({ fetch, port: 3000 })"}, "tsx src/index.ts"),
        ({"server.js": "require('http').createServer().listen(80)"}, "node server.js"),
    ],
)
def test_entry_file_without_a_start_script(files: dict[str, str], start: str) -> None:
    profile = detect(DETECTOR, files)
    assert (profile.start_command, profile.runnable) == (start, True)
    # Installed globally, so that pruning the project's packages doesn't remove it.
    installs_tsx = (
        'RUN ["npm", "install", "--global", "tsx"]\nWORKDIR /app'
        in (profile.generated_dockerfile or "").split("\n\n")[-1]
    )
    assert installs_tsx == start.startswith("tsx ")


def test_worker_script_becomes_a_worker() -> None:
    files = project(EXPRESS, "express", "bullmq", scripts={"start": "node index.js", "worker": "node worker.js"})
    profile = detect(DETECTOR, files | {"worker.js": "new Worker('q')"})
    assert [(w.kind, w.start_command, w.ports) for w in profile.workers] == [("worker", "npm run worker", ())]


@pytest.mark.parametrize(
    ("start", "kind", "expected_port"),
    [
        ("node worker.js", "worker", None),
        ("npm run worker", "worker", None),
        ("node index.js --port 5005", "api", 5005),
        ("npx prisma migrate deploy", "job", None),
    ],
)
def test_declared_command_determines_kind_and_port(start: str, kind: str, expected_port: int | None) -> None:
    files = project(EXPRESS, "express", scripts={"start": "node index.js", "worker": "node worker.js"})
    profile = detect(DETECTOR, files, start=start)
    assert (profile.kind, profile.start_command, first_port(profile)) == (kind, start, expected_port)


def workspace(**more: str) -> dict[str, str]:
    return {
        "package.json": package_json(name="all", workspaces=["apps/*", "packages/*"]),
        "package-lock.json": "{}",
        "apps/api/package.json": package_json(
            name="@all/api", scripts={"start": "node index.js"}, dependencies={"express": "4"}
        ),
        "apps/api/index.js": EXPRESS,
        "packages/lib/package.json": package_json(name="@all/lib", main="index.js"),
        "packages/lib/index.js": "module.exports = 1\n",
        **more,
    }


def test_members_of_a_workspace_are_built_from_its_root() -> None:
    profile = detect(DETECTOR, workspace(), "apps/api")
    dockerfile = profile.generated_dockerfile or ""
    assert (profile.root, profile.context) == ("apps/api", ".")
    assert 'COPY ["packages/lib/package.json", "packages/lib/package.json"]' in dockerfile
    assert "npm ci" in dockerfile
    assert "WORKDIR /app/apps/api" in dockerfile


def test_the_root_of_a_workspace_and_its_libraries_do_not_run() -> None:
    def runs(root: str) -> bool:
        profile: ProjectProfile = detect(DETECTOR, workspace(), root)
        return profile.runnable

    assert [runs("."), runs("packages/lib"), runs("apps/api")] == [False, False, True]


def test_pnpm_builds_workspace_dependencies_first() -> None:
    files = workspace(
        **{"pnpm-workspace.yaml": "packages:\n  - 'apps/*'\n", "pnpm-lock.yaml": "lockfileVersion: '9.0'"}
    )
    files["apps/api/package.json"] = package_json(name="@all/api", scripts={"start": "node i.js", "build": "tsc"})
    assert '"pnpm", "--filter", "@all/api...", "run", "build"' in (
        detect(DETECTOR, files, "apps/api").generated_dockerfile or ""
    )


@pytest.mark.parametrize(
    ("text", "location"), [("", ":1"), ('{"scripts": {}\n "type": "module"}', ":2"), ("[]", ""), ("null", "")]
)
def test_broken_manifests(text: str, location: str) -> None:
    with pytest.raises(InvalidComponent, match=r"package\.json can't be parsed") as error:
        detect(DETECTOR, {"package.json": text})
    assert error.value.where == f"package.json{location}"


@pytest.mark.parametrize(
    "text", ['{"scripts": 5, "dependencies": ["a"], "workspaces": 7}', "\x00", '{"name": {{ name }}}']
)
def test_unusable_manifest_is_not_runnable(text: str) -> None:
    profile = detect(DETECTOR, {"package.json": text})
    assert not profile.runnable
    assert profile.start_command is None


def test_sole_published_package_starts_the_file_that_opens_a_port() -> None:
    library = {
        "package.json": package_json(main="src/index.ts", files=["dist"]),
        "src/index.ts": "export const a = 1\n",
    }
    profile = detect(DETECTOR, {**library, "server.js": "require('http').createServer().listen(7777)\n"})
    assert (profile.start_command, first_port(profile), profile.language) == ("node server.js", 7777, "javascript")
    assert not detect(DETECTOR, {**library, "server.js": "module.exports = 1\n"}).runnable
    other_package = {"other/package.json": "{}", "server.js": "require('http').createServer().listen(7777)\n"}
    assert not detect(DETECTOR, {**library, **other_package}).runnable


@pytest.mark.parametrize("line", ["const db = require('mongoose')", "import {\n  connect,\n} from 'mongoose'"])
def test_keeps_dev_dependency_imported_at_run_time(line: str) -> None:
    files = project(f"{line}\n{EXPRESS}", "express", devDependencies={"mongoose": "8", "eslint": "9"})
    profile = detect(DETECTOR, files)
    assert "--omit=dev" not in (profile.generated_dockerfile or "")
    assert "mongoose" in profile.dependencies


def test_nestjs_is_built_without_a_build_script() -> None:
    files = project("await app.listen(3000)", "@nestjs/core", scripts={"start": "nest start --watch"})
    assert 'RUN ["npx", "nest", "build"]' in (detect(DETECTOR, files).generated_dockerfile or "")


def test_detects_variables_read_by_a_helper_function() -> None:
    code = f"const url = getEnv('DATABASE_URL')\nconst name = getEnv(\"NAME\", 'shop')\n{EXPRESS}"
    assert {v.name for v in detect(DETECTOR, project(code, "express")).env} >= {"DATABASE_URL", "NAME"}


def test_native_addon_falls_back_to_compiling() -> None:
    dockerfile = detect(DETECTOR, project(EXPRESS, "express", "bcrypt")).generated_dockerfile or ""
    assert "|| { apt-get update && apt-get install --yes --no-install-recommends python3 make g++ &&" in dockerfile
    assert "g++" not in (detect(DETECTOR, project(EXPRESS, "express")).generated_dockerfile or "")


@pytest.mark.parametrize(
    ("release", "engines", "version"),
    [("4.0.3", "", 16), ("^3.4.1", "14.x", 16), ("4.0.3", ">=18", 22), ("5.0.1", "", 22), ("latest", "", 22)],
)
def test_legacy_build_tools_get_node_16(release: str, engines: str, version: int) -> None:
    fields = {"engines": {"node": engines}} if engines else {}
    manifest = package_json(
        scripts={"build": "react-scripts build"}, dependencies={"react-scripts": release}, **fields
    )
    dockerfile = detect(DETECTOR, {"package.json": manifest, "public/index.html": ""}).generated_dockerfile or ""
    assert dockerfile.startswith(f"FROM node:{version}-slim AS build\n")


def test_legacy_openssl_flag_keeps_current_node() -> None:
    scripts = {"build": "NODE_OPTIONS=--openssl-legacy-provider react-scripts build"}
    manifest = package_json(scripts=scripts, dependencies={"react-scripts": "4.0.3"})
    dockerfile = detect(DETECTOR, {"package.json": manifest, "public/index.html": ""}).generated_dockerfile or ""
    assert dockerfile.startswith("FROM node:22-slim AS build\n")


@pytest.mark.parametrize(
    ("script", "start"),
    [
        ("nodemon src/a.ts", "ts-node src/a.ts"),
        ("nodemon --watch src --exec ts-node src/a.ts", "ts-node src/a.ts"),
        ("nodemon --exec 'ts-node src/a.ts' -e ts", "ts-node src/a.ts"),
        ("nodemon src/a.js", "node src/a.js"),
    ],
)
def test_strips_nodemon(script: str, start: str) -> None:
    manifest = package_json(
        scripts={"start": script}, dependencies={"express": "4"}, devDependencies={"ts-node": "10"}
    )
    text = detect(DETECTOR, {"package.json": manifest, "src/a.ts": "app.listen(3000)"}).generated_dockerfile or ""
    assert text.rstrip().endswith(f"CMD {json.dumps(start.split())}")
    assert "--omit=dev" not in text


def test_uses_script_named_in_the_readme() -> None:
    scripts = {"dev": "node watch.js", "online": "webpack && node server/play.js"}
    manifest = package_json(scripts=scripts, dependencies={"express": "4", "webpack-dev-server": "3"})
    server = {"package.json": manifest, "server/play.js": "require('express')().listen(4433)"}
    profile = detect(DETECTOR, {**server, "README.md": "`npm run dev` to work on it, `npm run online` to play"})
    assert (profile.start_command, first_port(profile)) == ("npm run online", 4433)


@pytest.mark.parametrize(("version_range", "version"), [("^4.14.1", 14), ("~6.0", 16), ("9", 22)])
def test_node_version_follows_node_sass(version_range: str, version: int) -> None:
    manifest = package_json(scripts={"start": "node a.js"}, dependencies={"express": "4", "node-sass": version_range})
    text = detect(DETECTOR, {"package.json": manifest, "a.js": "app.listen(3000)"}).generated_dockerfile or ""
    assert text.startswith(f"FROM node:{version}-slim")


def test_empty_manifest_inside_a_site_is_not_runnable() -> None:
    site = package_json(scripts={"build": "gatsby build"}, dependencies={"gatsby": "5"})
    files = {"package.json": site, "plugins/links/package.json": "{}", "plugins/links/index.js": "exports.a = 1"}
    part = try_detect(DETECTOR, files, "plugins/links")
    assert part
    assert not part.runnable


def test_bun_serve_with_a_type_argument() -> None:
    code = "const server = Bun.serve<Data>({\n  port: 4567,\n  fetch() {},\n})\n"
    files = {"package.json": package_json(scripts={"start": "bun index.ts"}), "bun.lock": "", "index.ts": code}
    assert first_port(detect(DETECTOR, files)) == 4567


def test_ignores_dev_server_of_the_vue_webpack_template() -> None:
    scripts = {"start": "node build/dev-server.js", "build": "node build/build.js"}
    tools = {"express": "4", "html-webpack-plugin": "2", "webpack-dev-middleware": "1"}
    manifest = package_json(scripts=scripts, dependencies={"vue": "2"}, devDependencies=tools)
    profile = detect(DETECTOR, {"package.json": manifest, "build/dev-server.js": "require('express')().listen(8080)"})
    assert (profile.kind, profile.framework) == ("static", "webpack")
