"""What builds of pages ask of the settings, and what libraries look for by themselves."""

import re

import pytest

from iarnet.analysis.ecosystems.node.detector import Node
from iarnet.analysis.engine import analyze
from iarnet.analysis.memory import MemoryTree
from tests.unit.analysis.ecosystems.recognising import found, package, required

NEXT = {"next": "16", "pg": "8"}


def arguments(files: dict[str, str], **dependencies: str) -> dict[str, str]:
    """With their values, in the build of Next.js."""
    files = {"package.json": package(scripts={"build": "next build"}, dependencies=NEXT | dependencies)} | files
    return dict(re.findall(r"^ARG (\w+)=(.+)$", found(Node(), files).recipe or "", re.MULTILINE))


def test_a_build_that_loads_the_program_has_something_for_what_that_demands() -> None:
    code = "if (!process.env.DATABASE_URL) throw new Error()\nnew Resend(process.env.RESEND_API_KEY)\n"
    code += "process.env.SITE_NAME\nprocess.env.NEXT_PUBLIC_URL!\n"
    given = arguments({"src/db.ts": code, "drizzle.config.ts": "process.env.DATABASE_URL!"})
    assert given.keys() == {"CI", "DATABASE_URL", "RESEND_API_KEY"}
    assert given["DATABASE_URL"].startswith("postgresql://")


def test_but_not_for_what_a_file_has_or_gets_into_the_program() -> None:
    code = {"src/db.ts": "process.env.DATABASE_URL!\nprocess.env.SHOP_API_KEY!\n"}
    code |= {
        ".env": "DATABASE_URL=file:dev.db\n",
        "next.config.js": "env: { SHOP_API_KEY: process.env.SHOP_API_KEY }",
    }
    assert arguments(code).keys() == {"CI"}


def test_a_check_that_can_be_left_out_is() -> None:
    code = "createEnv({ server: {\n  MAIL_URL: z.string().url(),\n}, runtimeEnv: process.env,\n"
    given = arguments({"src/env.js": f"{code}skipValidation: !!process.env.SKIP_ENV_VALIDATION }})"})
    assert given == {"CI": "true", "SKIP_ENV_VALIDATION": "1", "MAIL_URL": "http://localhost:3000"}


KIT = {
    "package.json": package(
        scripts={"build": "vite build"}, dependencies={"@sveltejs/kit": "2", "@sveltejs/adapter-node": "5", "pg": "8"}
    ),
    "svelte.config.js": "import adapter from '@sveltejs/adapter-node'",
}


def test_settings_of_sveltekit() -> None:
    demands = "if (!env.DATABASE_URL) throw new Error()"
    code = {
        "src/lib/server/db.ts": "import { env } from '$env/dynamic/private'\n" + demands,
        "src/a.ts": "import {\n  PUBLIC_MAPS,\n  PUBLIC_NAME as name\n} from '$env/static/public';",
        "src/b.ts": "import { MAIL_KEY } from '$env/static/private'",
    }
    profile = found(Node(), KIT | code)
    assert required(profile) == {"DATABASE_URL", "PUBLIC_MAPS", "PUBLIC_NAME"}
    recipe = profile.recipe or ""
    assert "ARG MAIL_KEY=1" in recipe
    assert "{ MAIL_KEY } = env;" in recipe, "what a build would write into the program is read when it starts"
    assert recipe.index("xargs sed") < recipe.index('"run", "build"')
    assert 'PROTOCOL_HEADER="x-forwarded-proto"' in recipe, "forms are refused otherwise, except by HTTPS"


@pytest.mark.parametrize(
    ("library", "name"),
    [
        ("next-auth", "AUTH_SECRET"),
        ("better-auth", "BETTER_AUTH_SECRET"),
        ("nuxt-auth-utils", "NUXT_SESSION_PASSWORD"),
    ],
)
def test_keys_that_libraries_look_for_themselves(library: str, name: str) -> None:
    manifest = package(scripts={"build": "next build"}, dependencies=NEXT | {library: "1"})
    web = next(each for each in analyze(MemoryTree({"package.json": manifest})).components if each.name == "web")
    assert {variable.name: variable.value for variable in web.env}[name] == "{secret}"


def test_pages_of_next_know_the_address_that_people_have() -> None:
    files = {"package.json": package(scripts={"build": "next build"}, dependencies={"next": "16"})}
    files |= {
        "app/a.ts": "process.env.NEXT_PUBLIC_APP_URL!",
        ".env.example": "NEXT_PUBLIC_APP_URL=http://localhost:3000",
    }
    [web] = analyze(MemoryTree(files)).components
    assert web.build
    start = (web.build.dockerfile_inline or "").rpartition("CMD ")[2]
    assert "grep -rlsF http://localhost:3000 .next/static" in start
    assert "$NEXT_PUBLIC_APP_URL#g" in start
    assert start.endswith('; exec next start"]\n')
