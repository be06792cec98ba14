"""Monorepo applications that are declared only in Nx or Nest CLI configuration."""

import json
from typing import Any

import pytest

from iarnet.analysis.ecosystems.node.detector import NodeDetector
from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.models.component import Component
from tests.unit.analysis.ecosystems.detection import detect, first_port, optional_env, package_json

EXPRESS = (
    "import express from 'express'\nimport { settings } from '@shop/settings'\nexpress().listen(settings.port)\n"
)
SHARED = package_json(dependencies={"express": "4", "next": "14", "pg": "8", "react": "18", "ioredis": "5"})


def nx(tool: str, **options: Any) -> str:
    return json.dumps({"projectType": "application", "targets": {"build": {"executor": tool, "options": options}}})


NX = {
    "package.json": SHARED,
    "nx.json": "{}",
    "tsconfig.base.json": '{"compilerOptions": {"paths": {"@shop/settings": ["libs/settings/src/index.ts"]}}} // all',
    "libs/settings/project.json": '{"projectType": "library"}',
    "libs/settings/src/index.ts": "export const settings = { port: process.env.SHOP_PORT || 4100 }",
    "apps/api/project.json": nx("@nx/webpack:webpack", outputPath="dist/apps/api", target="node"),
    "apps/api/src/main.ts": EXPRESS,
    "apps/mails/project.json": nx("@nx/js:tsc", outputPath="dist/apps/mails"),
    "apps/mails/src/main.ts": "import Redis from 'ioredis'\nnew Redis(process.env.REDIS_URL)\n",
    "apps/site/project.json": nx("@nx/next:build", outputPath="dist/apps/site"),
    "apps/site/pages/index.tsx": "",
    "apps/admin/project.json": nx("@nx/vite:build", outputPath="dist/apps/admin"),
    "apps/admin/index.html": "",
    "apps/admin-e2e/project.json": nx("@nx/webpack:webpack", target="node"),
}


def components(files: dict[str, str]) -> dict[str, Component]:
    return {
        component.name: component for component in analyze(InMemorySourceTree(files)).components if component.build
    }


def test_each_nx_application_is_a_component() -> None:
    started = {name: component.start_command for name, component in components(NX).items()}
    assert started == {
        "admin": "nginx -g 'daemon off;'",
        "api": "node dist/apps/api/main.js",
        "mails": "node dist/apps/mails/src/main.js",
        "site": "next start dist/apps/site",
    }


def test_application_is_built_from_the_workspace_root() -> None:
    profile = detect(NodeDetector(), NX, "apps/api")
    assert profile.context == "."
    assert 'RUN ["npx", "nx", "build", "api"]' in (profile.generated_dockerfile or "")
    assert "WORKDIR /app/" not in (profile.generated_dockerfile or "")


def test_workspace_root_can_be_an_application() -> None:
    """This is the standalone layout of `create-nx-workspace`, whose Dockerfile copies a prior Nx build."""
    files = {
        "package.json": package_json(
            scripts={"start": "nx serve", "build": "nx build"}, dependencies={"express": "4"}
        ),
        "nx.json": "{}",
        "project.json": nx("@nx/esbuild:esbuild", outputPath="dist/shop").replace("{", '{"name": "shop", ', 1),
        "src/main.ts": "import express from 'express'\nexpress().listen(process.env.PORT || 4100)\n",
        "e2e/project.json": '{"projectType": "application", "targets": {"e2e": {}}}',
        "Dockerfile": "FROM node:20\nCOPY dist/shop shop\nCMD node shop\n",
    }
    [component] = components(files).values()
    assert (component.start_command, component.ports[0].port) == ("node dist/shop/main.js", 4100)
    assert component.build is not None
    assert 'RUN ["npx", "nx", "build", "shop"]' in (component.build.dockerfile_inline or "")


def test_application_inherits_variables_of_its_libraries() -> None:
    profile = detect(NodeDetector(), NX, "apps/api")
    assert first_port(profile) == 4100
    assert "SHOP_PORT" in {variable.name for variable in profile.env}
    assert optional_env(detect(NodeDetector(), NX, "apps/mails")) == {"REDIS_URL"}


def test_excludes_packages_that_only_other_applications_import() -> None:
    assert detect(NodeDetector(), NX, "apps/api").dependencies >= {"express", "pg"}
    assert "ioredis" not in detect(NodeDetector(), NX, "apps/api").dependencies
    assert "pg" not in detect(NodeDetector(), NX, "apps/admin").dependencies


@pytest.mark.parametrize("kind", ["application", "library"])
def test_nest_cli_applications(kind: str) -> None:
    projects = {"users": {"type": "application", "root": "apps/users"}, "mails": {"type": kind, "root": "apps/mails"}}
    files = {
        "package.json": package_json(
            scripts={"start:prod": "node dist/apps/users/main"}, dependencies={"@nestjs/core": "1"}
        ),
        "nest-cli.json": json.dumps({"monorepo": True, "projects": projects}),
        "apps/users/src/main.ts": "import { NestFactory } from '@nestjs/core'\napp.listen(3001)",
        "apps/mails/src/main.ts": "import { NestFactory } from '@nestjs/core'\napp.listen(3002)",
    }
    by_name = components(files)
    assert by_name.keys() == ({"users", "mails"} if kind == "application" else {"users"})
    assert by_name["users"].start_command == "node dist/apps/users/main"
    assert by_name["users"].build
    assert 'RUN ["npx", "nest", "build", "users"]' in (by_name["users"].build.dockerfile_inline or "")


SHOP = {
    "package.json": package_json(workspaces=["apps/*", "packages/*"], devDependencies={"turbo": "2"}),
    "turbo.json": "{}",
    "railway.json": '{"deploy": {"startCommand": "npx turbo run start"}}',
    "apps/api/package.json": package_json(
        name="api", scripts={"start": "node index.js"}, dependencies={"express": "4", "@shop/db": "*"}
    ),
    "apps/api/index.js": "import { db } from '@shop/db'\nexpress().listen(3000)",
    "packages/db/package.json": package_json(name="@shop/db", dependencies={"@prisma/client": "6"}),
    "packages/db/prisma/schema.prisma": 'datasource db {\n  provider = "postgresql"\n}\n',
}


@pytest.mark.parametrize(
    ("more", "command"),
    [({}, "prisma db push"), ({"packages/db/prisma/migrations/1/migration.sql": ""}, "prisma migrate deploy")],
)
def test_prisma_migrations_run_in_the_library_with_the_schema(more: dict[str, str], command: str) -> None:
    profile = detect(NodeDetector(), SHOP | more, "apps/api")
    assert profile.migration_command == f"env -C ../../packages/db npx {command}"


def test_drizzle_migrations_run_in_the_library_with_the_schema() -> None:
    files = {path: text for path, text in SHOP.items() if "prisma" not in path}
    profile = detect(NodeDetector(), files | {"packages/db/drizzle.config.ts": ""}, "apps/api")
    assert profile.migration_command == "env -C ../../packages/db npx drizzle-kit push"


def test_command_that_starts_all_members_is_not_a_component() -> None:
    assert components(SHOP).keys() == {"api"}
