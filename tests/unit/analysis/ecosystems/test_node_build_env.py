"""Placeholder environment variables for front-end builds, and variables that libraries read implicitly."""

import re

import pytest

from iarnet.analysis.ecosystems.node.detector import NodeDetector
from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from tests.unit.analysis.ecosystems.detection import detect, package_json, required_env

NEXT = {"next": "16", "pg": "8"}


def build_arguments(files: dict[str, str], **dependencies: str) -> dict[str, str]:
    """Return the build arguments and their values in the Dockerfile of a Next.js project."""
    files = {"package.json": package_json(scripts={"build": "next build"}, dependencies=NEXT | dependencies)} | files
    return dict(
        re.findall(r"^ARG (\w+)=(.+)$", detect(NodeDetector(), files).generated_dockerfile or "", re.MULTILINE)
    )


def test_required_variables_get_build_placeholders() -> None:
    code = "if (!process.env.DATABASE_URL) throw new Error()\nnew Resend(process.env.RESEND_API_KEY)\n"
    code += "process.env.SITE_NAME\nprocess.env.NEXT_PUBLIC_URL!\n"
    args = build_arguments({"src/db.ts": code, "drizzle.config.ts": "process.env.DATABASE_URL!"})
    assert args.keys() == {"CI", "DATABASE_URL", "RESEND_API_KEY"}
    assert args["DATABASE_URL"].startswith("postgresql://")


def test_no_placeholders_for_variables_in_env_or_config_files() -> None:
    code = {"src/db.ts": "process.env.DATABASE_URL!\nprocess.env.SHOP_API_KEY!\n"}
    code |= {
        ".env": "DATABASE_URL=file:dev.db\n",
        "next.config.js": "env: { SHOP_API_KEY: process.env.SHOP_API_KEY }",
    }
    assert build_arguments(code).keys() == {"CI"}


def test_build_skips_env_validation_if_supported() -> None:
    code = "createEnv({ server: {\n  MAIL_URL: z.string().url(),\n}, runtimeEnv: process.env,\n"
    args = build_arguments({"src/env.js": f"{code}skipValidation: !!process.env.SKIP_ENV_VALIDATION }})"})
    assert args == {"CI": "true", "SKIP_ENV_VALIDATION": "1", "MAIL_URL": "http://localhost:3000"}


SVELTEKIT = {
    "package.json": package_json(
        scripts={"build": "vite build"}, dependencies={"@sveltejs/kit": "2", "@sveltejs/adapter-node": "5", "pg": "8"}
    ),
    "svelte.config.js": "import adapter from '@sveltejs/adapter-node'",
}


def test_sveltekit_environment_variables() -> None:
    check = "if (!env.DATABASE_URL) throw new Error()"
    code = {
        "src/lib/server/db.ts": "import { env } from '$env/dynamic/private'\n" + check,
        "src/a.ts": "import {\n  PUBLIC_MAPS,\n  PUBLIC_NAME as name\n} from '$env/static/public';",
        "src/b.ts": "import { MAIL_KEY } from '$env/static/private'",
    }
    profile = detect(NodeDetector(), SVELTEKIT | code)
    assert required_env(profile) == {"DATABASE_URL", "PUBLIC_MAPS", "PUBLIC_NAME"}
    dockerfile = profile.generated_dockerfile or ""
    assert "ARG MAIL_KEY=1" in dockerfile
    assert "{ MAIL_KEY } = env;" in dockerfile, (
        "a static private variable is read at startup instead of being inlined"
    )
    assert dockerfile.index("xargs sed") < dockerfile.index('"run", "build"')
    assert 'PROTOCOL_HEADER="x-forwarded-proto"' in dockerfile, "SvelteKit rejects form posts over HTTP without it"


@pytest.mark.parametrize(
    ("library", "name"),
    [
        ("next-auth", "AUTH_SECRET"),
        ("better-auth", "BETTER_AUTH_SECRET"),
        ("nuxt-auth-utils", "NUXT_SESSION_PASSWORD"),
    ],
)
def test_generates_secrets_that_auth_libraries_read(library: str, name: str) -> None:
    manifest = package_json(scripts={"build": "next build"}, dependencies=NEXT | {library: "1"})
    web = next(
        each for each in analyze(InMemorySourceTree({"package.json": manifest})).components if each.name == "web"
    )
    assert {variable.name: variable.value for variable in web.env}[name] == "{secret}"


def test_next_public_url_is_substituted_at_startup() -> None:
    files = {"package.json": package_json(scripts={"build": "next build"}, dependencies={"next": "16"})}
    files |= {
        "app/a.ts": "process.env.NEXT_PUBLIC_APP_URL!",
        ".env.example": "NEXT_PUBLIC_APP_URL=http://localhost:3000",
    }
    [web] = analyze(InMemorySourceTree(files)).components
    assert web.build
    start = (web.build.dockerfile_inline or "").rpartition("CMD ")[2]
    assert "grep -rlsF http://localhost:3000 .next/static" in start
    assert "$NEXT_PUBLIC_APP_URL#g" in start
    assert start.endswith('; exec next start"]\n')
