import json

import pytest

from iarnet.analysis.base import Profile
from iarnet.analysis.ecosystems.node.detector import Node
from iarnet.errors import InvalidComponent
from tests.unit.analysis.ecosystems.recognising import (
    ask,
    clue,
    codes,
    found,
    given,
    optional,
    package,
    port,
    required,
)

N = Node()
ANGULAR = json.dumps({"projects": {"shop": {"architect": {"build": {}}}}})
EXPRESS = "const app = require('express')()\napp.listen(process.env.PORT || 3001)\n"


def project(code: str = "", *packages: str, file: str = "index.js", **content: object) -> dict[str, str]:
    content = {"scripts": {"start": f"node {file}"}, **content}
    return {"package.json": package(dependencies=dict.fromkeys(packages, "1"), **content), file: code}


@pytest.mark.parametrize(
    "files", [{}, {"main.py": ""}, {"index.html": "", "main.js": "alert(1)"}, {"a/package.json": "{}"}]
)
def test_folders_of_another_kind(files: dict[str, str]) -> None:
    assert ask(N, files) is None


@pytest.mark.parametrize(
    ("packages", "framework", "kind", "opened"),
    [
        (("express",), "express", "api", 3001),
        (("koa",), "koa", "api", 3001),
        (("fastify",), "fastify", "api", 3001),
        (("@hapi/hapi",), "hapi", "api", 3001),
        (("hono", "@hono/node-server"), "hono", "api", 3001),
        ((), None, "api", 3001),
    ],
)
def test_servers(packages: tuple[str, ...], framework: str | None, kind: str, opened: int) -> None:
    profile = found(N, project(EXPRESS, *packages))
    assert (profile.framework, profile.kind, port(profile)) == (framework, kind, opened)
    assert (profile.start_command, given(profile)) == ("npm run start", {"PORT": "3001"})
    assert 'CMD ["node", "index.js"]' in (profile.recipe or "")
    assert clue(profile, "ports") == ("3001", "index.js", 2)


def test_strapi_serves_and_hands_its_settings_on() -> None:
    config = "export default ({ env }) => ({ port: env.int('PORT', 1337), app: { keys: env.array('APP_KEYS') } })"
    files = {"package.json": package(scripts={"start": "strapi start"}, dependencies={"@strapi/strapi": "5"})}
    profile = found(N, {**files, "config/server.ts": config})
    assert (profile.framework, profile.kind, port(profile)) == ("strapi", "api", 1337)
    assert given(profile) == {"HOST": "0.0.0.0", "PORT": "1337"}
    assert "APP_KEYS" in optional(profile)


@pytest.mark.parametrize(
    ("name", "scripts", "more", "start", "opened"),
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
    name: str, scripts: dict[str, str], more: dict[str, str], start: str, opened: int
) -> None:
    files = {"package.json": package(scripts=scripts, dependencies={name: "1"}), **more}
    profile = found(N, files)
    assert (profile.start_command, port(profile)) == (start, opened)
    assert given(profile).get("PORT", str(opened)) == str(opened)
    assert '"npm", "run", "build"' in (profile.recipe or "")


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
def test_frameworks_that_build_files(name: str, more: dict[str, str], output: str) -> None:
    files = {"package.json": package(scripts={"build": "x"}, devDependencies={name: "1"}), "index.html": "", **more}
    profile = found(N, files)
    assert (profile.kind, port(profile), profile.env) == ("static", 8080, ())
    assert f"COPY --from=build /app/{output} /usr/share/nginx/html" in (profile.recipe or "")
    assert profile.health
    assert profile.health.path == "/"


def test_astro_for_a_cloud_gets_a_server_of_its_own() -> None:
    config = "import vercel from '@astrojs/vercel'\nexport default { output: 'server', adapter: vercel() }"
    manifest = package(scripts={"build": "astro build"}, dependencies={"astro": "5"})
    profile = found(N, {"package.json": manifest, "astro.config.mjs": config})
    assert profile.start_command == "node ./dist/server/entry.mjs"
    recipe = profile.recipe or ""
    assert recipe.index("@astrojs/node@9\n") < recipe.index("adapter: node(") < recipe.index('"run", "build"')


def test_without_a_build_script_the_framework_builds_itself() -> None:
    files = {"package.json": package(dependencies={"next": "14"}), "pages/index.jsx": ""}
    recipe = found(N, files).recipe or ""
    assert 'COPY . .\nRUN ["npx", "next", "build"]\nRUN ["npm", "prune", "--omit=dev"]' in recipe


def test_the_script_says_where_the_files_go() -> None:
    scripts = {"build": "tsc -b && vite build --outDir out"}
    files = {"package.json": package(scripts=scripts, devDependencies={"vite": "6"}), "index.html": ""}
    assert "COPY --from=build /app/out /usr/share/nginx/html" in (found(N, files).recipe or "")


def test_a_page_with_a_server_of_its_own() -> None:
    files = {
        "package.json": package(scripts={"build": "x", "start": "node server.js"}, dependencies={"express": "4"},
                                devDependencies={"vite": "5"}),
        "index.html": "", "server.js": "const app = express()\napp.use(express.static('dist'))\napp.listen(4100)\n",
    }  # fmt: skip
    profile = found(N, files)
    assert (profile.framework, profile.kind, port(profile)) == ("express", "web", 4100)


def test_settings_of_a_page_are_arguments_of_its_build() -> None:
    files = {
        "package.json": package(scripts={"build": "vite build"}, devDependencies={"vite": "5"}),
        "index.html": "",
        "src/main.ts": "fetch(import.meta.env.VITE_API_URL ?? '/api'); console.log(import.meta.env.DEV)",
    }
    profile = found(N, files)
    assert optional(profile) == {"VITE_API_URL"}
    assert "ARG VITE_API_URL\nRUN" in (profile.recipe or "")


READS = """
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
CHOICES = """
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
def test_prisma_finds_its_schema_when_it_is_installed(schema: str) -> None:
    """With its command, which belongs to the development dependencies."""
    files = project(EXPRESS, "express", "@prisma/client", devDependencies={"prisma": "5"})
    recipe = found(N, files | {schema: "", "package-lock.json": "{}"}).recipe or ""
    assert schema in recipe[: recipe.index("npm ci")]
    assert "--omit=dev" not in recipe


def test_settings_that_joi_checks_are_demanded_where_it_says_so() -> None:
    """Also in a file of its own, as Nest has it."""
    schema = """
export const checked = Joi.object({
  NODE_ENV: Joi.string().valid('production').required(),
  MAIL_FROM: Joi.string().required().description('who writes'),
  MAIL_HOST: Joi.string(),
  LIMIT: Joi.number().default(7),
});
"""
    profile = found(N, project(EXPRESS, "express", "joi") | {"checked.js": schema})
    assert (required(profile), optional(profile) - {"PORT"}) == ({"MAIL_FROM"}, {"MAIL_HOST", "LIMIT"})


def test_settings_of_what_may_be_left_out_are_not_demanded() -> None:
    """Those of a schema under a condition, and of providers to sign in with, where there are several."""
    assert required(found(N, project(CHOICES, "express"))) == {
        "NEEDED", "GITLAB_CLIENT_ID", "GITLAB_CLIENT_SECRET", "GOOGLE_CLIENT_ID", "GOOGLE_CLIENT_SECRET",
    }  # fmt: skip
    third = CHOICES + "const c = { id: process.env.SLACK_CLIENT_ID, secret: process.env.SLACK_CLIENT_SECRET }"
    assert required(found(N, project(third, "express"))) == {"NEEDED"}


def test_settings_that_the_code_reads() -> None:
    profile = found(N, project(READS, "express"))
    assert required(profile) == {"SURE", "CHECKED", "NEST_SURE", "ZOD", "ZOD_LATER"}
    assert optional(profile) == {
        "DATABASE_URL", "LEVEL", "NAME", "SOME", "BRACKETS", "NEST", "ZOD_OPTIONAL", "ZOD_PORT",
    }  # fmt: skip
    assert clue(profile, "env.SOME") == ("fallback", "index.js", 3)
    assert clue(profile, "env.ZOD_PORT") == ("3030", "index.js", 9)


@pytest.mark.parametrize(
    ("code", "opened"),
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
def test_ports_in_code(code: str, opened: int) -> None:
    assert port(found(N, project(code, "express"))) == opened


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
    profile = found(N, project(code + "\napp.listen(1234)", "express"))
    assert (profile.health.path if profile.health else None) == path


def test_a_file_that_is_a_route() -> None:
    files = {"package.json": package(dependencies={"next": "1"}), "src/app/api/health/route.ts": ""}
    health = found(N, files).health
    assert health
    assert (health.path, health.port) == ("/api/health", 3000)


def test_fastify_without_a_host_is_on_loopback() -> None:
    assert codes(found(N, project("app.listen({ port: 3000 })", "fastify"))) == ["loopback"]
    assert codes(found(N, project("app.listen({ port: 3000, host: '::' })", "fastify"))) == []


@pytest.mark.parametrize(
    ("files", "steps"),
    [
        ({"package-lock.json": "{}"}, ["RUN npm ci", "|| npm install"]),
        ({}, ["RUN npm install", "|| npm install --no-audit --no-fund --omit=dev --legacy-peer-deps"]),
        (
            {"yarn.lock": "# yarn lockfile v1"},
            ['"yarn@1"', "yarn install --frozen-lockfile", "|| yarn install --production --network-timeout 600000"],
        ),
        ({"yarn.lock": "__metadata:\n  version: 8"}, ['"@yarnpkg/cli-dist@4"', "yarn install --immutable ||"]),
        (
            {"pnpm-lock.yaml": "lockfileVersion: '6.0'"},
            ['"pnpm@8"', "pnpm install --frozen-lockfile --prod || pnpm install --no-frozen-lockfile"],
        ),
        ({"pnpm-lock.yaml": "lockfileVersion: '9.0'"}, ['"pnpm@9"']),
        ({"bun.lockb": "x"}, ['"bun@1"', "bun install --frozen-lockfile --production || bun install"]),
    ],
)
def test_the_package_manager_and_its_lock_are_honoured(files: dict[str, str], steps: list[str]) -> None:
    """What does not fit the lock any more is installed by the manifest."""
    recipe = found(N, project(EXPRESS, "express") | files).recipe or ""
    assert all(step in recipe for step in steps)
    assert recipe.index(steps[-1]) < recipe.index("COPY . .")


def test_package_manager_of_the_manifest_wins_over_the_lock() -> None:
    files = project(EXPRESS, "express", packageManager="pnpm@10.1.0+sha1.x") | {"package-lock.json": "{}"}
    assert '"pnpm@10.1.0"' in (found(N, files).recipe or "")
    files["package.json"] = files["package.json"].replace("pnpm@10.1.0+sha1.x", "yarn@1.22.22")
    assert '"yarn@1"' in (found(N, files).recipe or "")


def test_scripts_that_run_on_installation_need_all_files() -> None:
    scripts = {"start": "node index.js", "postinstall": "node setup.js"}
    recipe = found(N, project(EXPRESS, "express", scripts=scripts)).recipe or ""
    assert recipe.index("COPY . .") < recipe.index("npm install")


@pytest.mark.parametrize(
    ("wish", "version"),
    [("20", 20), ("v20.11.1", 20), (">=18", 22), ("18.x || 20.x", 20), ("^20", 20), (">=23", 24), ("lts/iron", 20),
     ("16", 18), ("*", 22), (">=18 <21", 18), ("99", 24)],
)  # fmt: skip
def test_versions(wish: str, version: int) -> None:
    recipe = found(N, project(EXPRESS, "express", engines={"node": wish})).recipe or ""
    assert recipe.startswith(f"FROM node:{version}-slim AS build\n")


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
def test_scripts_come_down_to_their_program(scripts: dict[str, str], command: str) -> None:
    profile = found(N, project(EXPRESS, "express", scripts=scripts))
    assert command in (profile.recipe or "")
    assert profile.start_command == "npm run start"


def test_what_the_program_needs_at_run_time_is_not_pruned() -> None:
    scripts = {"start": "ts-node index.ts", "build": "x"}
    kept = found(N, project(EXPRESS, "express", scripts=scripts, devDependencies={"ts-node": "1"})).recipe or ""
    assert "prune" not in kept
    pruned = found(N, project(EXPRESS, "express", scripts={"start": "node index.js", "build": "tsc"})).recipe or ""
    assert '"npm", "prune", "--omit=dev"' in pruned


def test_what_only_tests_need_is_not_downloaded() -> None:
    recipe = found(N, project(EXPRESS, "express", devDependencies={"cypress": "10", "puppeteer": "24"})).recipe or ""
    assert "ARG CYPRESS_INSTALL_BINARY=0\nARG PUPPETEER_SKIP_DOWNLOAD=1\n" in recipe.split("RUN")[0]
    used = found(N, project(EXPRESS, "express", "puppeteer")).recipe or ""
    assert "PUPPETEER_SKIP_DOWNLOAD" not in used


@pytest.mark.parametrize(
    ("configuration", "command"),
    [
        ({"turbo.json": "{}"}, 'COPY . .\nRUN ["npx", "turbo", "run", "build", "--filter=web..."]\nWORKDIR'),
        ({"turbo.json": '{"tasks": {}}'}, '"--filter=web...", "--env-mode=loose"]\nWORKDIR'),
        ({}, 'WORKDIR /app/apps/web\nRUN ["npm", "run", "build"]'),
    ],
)
def test_turbo_builds_what_it_is_configured_for(configuration: dict[str, str], command: str) -> None:
    top = package(workspaces=["apps/*"], devDependencies={"turbo": "2"})
    member = package(name="web", scripts={"build": "next build"}, dependencies={"next": "14"})
    files = {"package.json": top, "apps/web/package.json": member, "apps/web/pages/index.js": "", **configuration}
    assert command in (found(N, files, "apps/web").recipe or "")


def test_a_manager_that_the_code_calls_is_there_at_run_time() -> None:
    lock = {"pnpm-lock.yaml": "lockfileVersion: '9.0'\n"}
    calls = "import { execSync } from 'child_process'\nexecSync('pnpm --version')\n" + EXPRESS
    for code, there in ((calls, True), (EXPRESS, False)):
        last = (found(N, project(code, "express") | lock).recipe or "").split("\n\n")[-1]
        assert ('"--global", "--force", "pnpm@' in last) == there


@pytest.mark.parametrize(
    ("files", "start"),
    [
        ({"package.json": package(main="lib/web.js"), "lib/web.js": EXPRESS}, "node lib/web.js"),
        ({"package.json": package(dependencies={"express": "4"}), "src/server.js": EXPRESS}, "node src/server.js"),
        ({"package.json": package(), "src/index.ts": "serve({ fetch, port: 3000 })"}, "tsx src/index.ts"),
        ({"server.js": "require('http').createServer().listen(80)"}, "node server.js"),
    ],
)
def test_programs_without_a_start_script(files: dict[str, str], start: str) -> None:
    profile = found(N, files)
    assert (profile.start_command, profile.runnable) == (start, True)
    # Where no manager of the project's own packages takes it away again.
    adds = 'RUN ["npm", "install", "--global", "tsx"]\nWORKDIR /app' in (profile.recipe or "").split("\n\n")[-1]
    assert adds == start.startswith("tsx ")


def test_a_worker_beside_the_server() -> None:
    files = project(EXPRESS, "express", "bullmq", scripts={"start": "node index.js", "worker": "node worker.js"})
    profile = found(N, files | {"worker.js": "new Worker('q')"})
    assert [(w.kind, w.start_command, w.ports) for w in profile.workers] == [("worker", "npm run worker", ())]


@pytest.mark.parametrize(
    ("start", "kind", "opened"),
    [
        ("node worker.js", "worker", None),
        ("npm run worker", "worker", None),
        ("node index.js --port 5005", "api", 5005),
        ("npx prisma migrate deploy", "job", None),
    ],
)
def test_a_declared_command_decides(start: str, kind: str, opened: int | None) -> None:
    files = project(EXPRESS, "express", scripts={"start": "node index.js", "worker": "node worker.js"})
    profile = found(N, files, start=start)
    assert (profile.kind, profile.start_command, port(profile)) == (kind, start, opened)


def workspace(**more: str) -> dict[str, str]:
    return {
        "package.json": package(name="all", workspaces=["apps/*", "packages/*"]),
        "package-lock.json": "{}",
        "apps/api/package.json": package(
            name="@all/api", scripts={"start": "node index.js"}, dependencies={"express": "4"}
        ),
        "apps/api/index.js": EXPRESS,
        "packages/lib/package.json": package(name="@all/lib", main="index.js"),
        "packages/lib/index.js": "module.exports = 1\n",
        **more,
    }


def test_members_of_a_workspace_are_built_from_its_root() -> None:
    profile = found(N, workspace(), "apps/api")
    recipe = profile.recipe or ""
    assert (profile.root, profile.context) == ("apps/api", ".")
    assert 'COPY ["packages/lib/package.json", "packages/lib/package.json"]' in recipe
    assert "npm ci" in recipe
    assert "WORKDIR /app/apps/api" in recipe


def test_the_root_of_a_workspace_and_its_libraries_do_not_run() -> None:
    def runs(root: str) -> bool:
        profile: Profile = found(N, workspace(), root)
        return profile.runnable

    assert [runs("."), runs("packages/lib"), runs("apps/api")] == [False, False, True]


def test_pnpm_builds_what_a_member_depends_on_first() -> None:
    files = workspace(
        **{"pnpm-workspace.yaml": "packages:\n  - 'apps/*'\n", "pnpm-lock.yaml": "lockfileVersion: '9.0'"}
    )
    files["apps/api/package.json"] = package(name="@all/api", scripts={"start": "node i.js", "build": "tsc"})
    assert '"pnpm", "--filter", "@all/api...", "run", "build"' in (found(N, files, "apps/api").recipe or "")


@pytest.mark.parametrize(
    ("text", "place"), [("", ":1"), ('{"scripts": {}\n "type": "module"}', ":2"), ("[]", ""), ("null", "")]
)
def test_broken_manifests(text: str, place: str) -> None:
    with pytest.raises(InvalidComponent, match=r"package\.json can't be read") as refused:
        found(N, {"package.json": text})
    assert refused.value.where == f"package.json{place}"


@pytest.mark.parametrize(
    "text", ['{"scripts": 5, "dependencies": ["a"], "workspaces": 7}', "\x00", '{"name": {{ name }}}']
)
def test_manifests_that_say_nothing(text: str) -> None:
    profile = found(N, {"package.json": text})
    assert not profile.runnable
    assert profile.start_command is None


def test_a_published_package_alone_is_started_by_the_file_that_opens_a_port() -> None:
    library = {"package.json": package(main="src/index.ts", files=["dist"]), "src/index.ts": "export const a = 1\n"}
    profile = found(N, {**library, "server.js": "require('http').createServer().listen(7777)\n"})
    assert (profile.start_command, port(profile), profile.language) == ("node server.js", 7777, "javascript")
    assert not found(N, {**library, "server.js": "module.exports = 1\n"}).runnable
    beside = {"other/package.json": "{}", "server.js": "require('http').createServer().listen(7777)\n"}
    assert not found(N, {**library, **beside}).runnable


@pytest.mark.parametrize("line", ["const db = require('mongoose')", "import {\n  connect,\n} from 'mongoose'"])
def test_what_the_code_loads_stays_wherever_the_manifest_lists_it(line: str) -> None:
    files = project(f"{line}\n{EXPRESS}", "express", devDependencies={"mongoose": "8", "eslint": "9"})
    profile = found(N, files)
    assert "--omit=dev" not in (profile.recipe or "")
    assert "mongoose" in profile.dependencies


def test_a_program_of_nest_is_built_where_no_script_says_so() -> None:
    files = project("await app.listen(3000)", "@nestjs/core", scripts={"start": "nest start --watch"})
    assert 'RUN ["npx", "nest", "build"]' in (found(N, files).recipe or "")


def test_settings_that_a_function_of_the_program_is_asked_for() -> None:
    code = f"const url = getEnv('DATABASE_URL')\nconst name = getEnv(\"NAME\", 'shop')\n{EXPRESS}"
    assert {v.name for v in found(N, project(code, "express")).env} >= {"DATABASE_URL", "NAME"}


def test_a_compiler_comes_where_a_package_is_not_there_compiled() -> None:
    recipe = found(N, project(EXPRESS, "express", "bcrypt")).recipe or ""
    assert "|| { apt-get update && apt-get install --yes --no-install-recommends python3 make g++ &&" in recipe
    assert "g++" not in (found(N, project(EXPRESS, "express")).recipe or "")


@pytest.mark.parametrize(
    ("release", "engines", "version"),
    [("4.0.3", "", 16), ("^3.4.1", "14.x", 16), ("4.0.3", ">=18", 22), ("5.0.1", "", 22), ("latest", "", 22)],
)
def test_tools_that_newer_versions_of_node_can_not_run_have_an_older_one(
    release: str, engines: str, version: int
) -> None:
    said = {"engines": {"node": engines}} if engines else {}
    manifest = package(scripts={"build": "react-scripts build"}, dependencies={"react-scripts": release}, **said)
    recipe = found(N, {"package.json": manifest, "public/index.html": ""}).recipe or ""
    assert recipe.startswith(f"FROM node:{version}-slim AS build\n")


def test_a_build_that_tells_newer_versions_of_node_how_to_hash_has_one() -> None:
    scripts = {"build": "NODE_OPTIONS=--openssl-legacy-provider react-scripts build"}
    manifest = package(scripts=scripts, dependencies={"react-scripts": "4.0.3"})
    recipe = found(N, {"package.json": manifest, "public/index.html": ""}).recipe or ""
    assert recipe.startswith("FROM node:22-slim AS build\n")


@pytest.mark.parametrize(
    ("script", "start"),
    [
        ("nodemon src/a.ts", "ts-node src/a.ts"),
        ("nodemon --watch src --exec ts-node src/a.ts", "ts-node src/a.ts"),
        ("nodemon --exec 'ts-node src/a.ts' -e ts", "ts-node src/a.ts"),
        ("nodemon src/a.js", "node src/a.js"),
    ],
)
def test_nobody_changes_code_that_runs(script: str, start: str) -> None:
    manifest = package(scripts={"start": script}, dependencies={"express": "4"}, devDependencies={"ts-node": "10"})
    text = found(N, {"package.json": manifest, "src/a.ts": "app.listen(3000)"}).recipe or ""
    assert text.rstrip().endswith(f"CMD {json.dumps(start.split())}")
    assert "--omit=dev" not in text


def test_the_script_that_people_are_told_to_run() -> None:
    scripts = {"dev": "node watch.js", "online": "webpack && node server/play.js"}
    manifest = package(scripts=scripts, dependencies={"express": "4", "webpack-dev-server": "3"})
    server = {"package.json": manifest, "server/play.js": "require('express')().listen(4433)"}
    told = found(N, {**server, "README.md": "`npm run dev` to work on it, `npm run online` to play"})
    assert (told.start_command, port(told)) == ("npm run online", 4433)


@pytest.mark.parametrize(("wish", "version"), [("^4.14.1", 14), ("~6.0", 16), ("9", 22)])
def test_node_is_as_old_as_its_compiled_styles_need(wish: str, version: int) -> None:
    manifest = package(scripts={"start": "node a.js"}, dependencies={"express": "4", "node-sass": wish})
    text = found(N, {"package.json": manifest, "a.js": "app.listen(3000)"}).recipe or ""
    assert text.startswith(f"FROM node:{version}-slim")


def test_an_empty_manifest_in_a_site_is_a_part_of_it() -> None:
    site = package(scripts={"build": "gatsby build"}, dependencies={"gatsby": "5"})
    files = {"package.json": site, "plugins/links/package.json": "{}", "plugins/links/index.js": "exports.a = 1"}
    part = ask(N, files, "plugins/links")
    assert part
    assert not part.runnable


def test_a_server_of_bun_with_a_type() -> None:
    code = "const server = Bun.serve<Data>({\n  port: 4567,\n  fetch() {},\n})\n"
    files = {"package.json": package(scripts={"start": "bun index.ts"}), "bun.lock": "", "index.ts": code}
    assert port(found(N, files)) == 4567


def test_the_server_of_an_old_template_is_for_its_developers() -> None:
    scripts = {"start": "node build/dev-server.js", "build": "node build/build.js"}
    tools = {"express": "4", "html-webpack-plugin": "2", "webpack-dev-middleware": "1"}
    manifest = package(scripts=scripts, dependencies={"vue": "2"}, devDependencies=tools)
    profile = found(N, {"package.json": manifest, "build/dev-server.js": "require('express')().listen(8080)"})
    assert (profile.kind, profile.framework) == ("static", "webpack")
