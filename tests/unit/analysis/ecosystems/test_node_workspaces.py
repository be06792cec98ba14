"""Applications of a workspace that only its tool's files declare."""

import json
from typing import Any

import pytest

from iarnet.analysis.ecosystems.node.detector import Node
from iarnet.analysis.engine import analyze
from iarnet.analysis.memory import MemoryTree
from iarnet.models.component import Component
from tests.unit.analysis.ecosystems.recognising import found, optional, package, port

EXPRESS = (
    "import express from 'express'\nimport { settings } from '@shop/settings'\nexpress().listen(settings.port)\n"
)
SHARED = package(dependencies={"express": "4", "next": "14", "pg": "8", "react": "18", "ioredis": "5"})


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
    return {component.name: component for component in analyze(MemoryTree(files)).components if component.build}


def test_each_application_of_nx_is_a_component() -> None:
    started = {name: component.start_command for name, component in components(NX).items()}
    assert started == {
        "admin": "nginx -g 'daemon off;'",
        "api": "node dist/apps/api/main.js",
        "mails": "node dist/apps/mails/src/main.js",
        "site": "next start dist/apps/site",
    }


def test_it_is_built_where_the_workspace_begins() -> None:
    profile = found(Node(), NX, "apps/api")
    assert profile.context == "."
    assert 'RUN ["npx", "nx", "build", "api"]' in (profile.recipe or "")
    assert "WORKDIR /app/" not in (profile.recipe or "")


def test_the_workspace_may_be_an_application_itself() -> None:
    """As `create-nx-workspace` makes it for one alone, with a Dockerfile that packs what Nx has built before."""
    files = {
        "package.json": package(scripts={"start": "nx serve", "build": "nx build"}, dependencies={"express": "4"}),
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


def test_it_reads_what_its_libraries_read() -> None:
    profile = found(Node(), NX, "apps/api")
    assert port(profile) == 4100
    assert "SHOP_PORT" in {variable.name for variable in profile.env}
    assert optional(found(Node(), NX, "apps/mails")) == {"REDIS_URL"}


def test_what_only_others_load_it_does_not_need() -> None:
    assert found(Node(), NX, "apps/api").dependencies >= {"express", "pg"}
    assert "ioredis" not in found(Node(), NX, "apps/api").dependencies
    assert "pg" not in found(Node(), NX, "apps/admin").dependencies


@pytest.mark.parametrize("kind", ["application", "library"])
def test_applications_of_nest(kind: str) -> None:
    projects = {"users": {"type": "application", "root": "apps/users"}, "mails": {"type": kind, "root": "apps/mails"}}
    files = {
        "package.json": package(
            scripts={"start:prod": "node dist/apps/users/main"}, dependencies={"@nestjs/core": "1"}
        ),
        "nest-cli.json": json.dumps({"monorepo": True, "projects": projects}),
        "apps/users/src/main.ts": "import { NestFactory } from '@nestjs/core'\napp.listen(3001)",
        "apps/mails/src/main.ts": "import { NestFactory } from '@nestjs/core'\napp.listen(3002)",
    }
    made = components(files)
    assert made.keys() == ({"users", "mails"} if kind == "application" else {"users"})
    assert made["users"].start_command == "node dist/apps/users/main"
    assert made["users"].build
    assert 'RUN ["npx", "nest", "build", "users"]' in (made["users"].build.dockerfile_inline or "")


SHOP = {
    "package.json": package(workspaces=["apps/*", "packages/*"], devDependencies={"turbo": "2"}),
    "turbo.json": "{}",
    "railway.json": '{"deploy": {"startCommand": "npx turbo run start"}}',
    "apps/api/package.json": package(
        name="api", scripts={"start": "node index.js"}, dependencies={"express": "4", "@shop/db": "*"}
    ),
    "apps/api/index.js": "import { db } from '@shop/db'\nexpress().listen(3000)",
    "packages/db/package.json": package(name="@shop/db", dependencies={"@prisma/client": "6"}),
    "packages/db/prisma/schema.prisma": 'datasource db {\n  provider = "postgresql"\n}\n',
}


@pytest.mark.parametrize(
    ("more", "command"),
    [({}, "prisma db push"), ({"packages/db/prisma/migrations/1/migration.sql": ""}, "prisma migrate deploy")],
)
def test_tables_are_made_by_the_library_that_knows_them(more: dict[str, str], command: str) -> None:
    recipe = found(Node(), SHOP | more, "apps/api").recipe or ""
    assert f'"env -C ../../packages/db npx {command}; exec node index.js"' in recipe


def test_so_are_those_of_drizzle() -> None:
    files = {path: text for path, text in SHOP.items() if "prisma" not in path}
    recipe = found(Node(), files | {"packages/db/drizzle.config.ts": ""}, "apps/api").recipe or ""
    assert '"env -C ../../packages/db npx drizzle-kit push; exec node index.js"' in recipe


def test_a_command_that_starts_all_members_is_no_program() -> None:
    assert components(SHOP).keys() == {"api"}
