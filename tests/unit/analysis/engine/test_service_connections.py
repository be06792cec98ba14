"""The SQL dialect variable gets the value that the project's library expects."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree


@pytest.mark.parametrize(
    ("library", "driver", "variable", "dialect"),
    [
        ("typeorm", "pg", "TYPEORM_CONNECTION", "postgres"),
        ("sequelize", "mysql2", "DB_DIALECT", "mysql"),
        ("knex", "pg", "DB_CLIENT", "pg"),
        ("prisma", "pg", "DB_TYPE", None),
    ],
)
def test_dialect_name_depends_on_library(library: str, driver: str, variable: str, dialect: str | None) -> None:
    manifest = f'{{"main": "index.js", "dependencies": {{"express": "4", "{library}": "1", "{driver}": "1"}}}}'
    code = f"connect(process.env.{variable}, process.env.DB_HOST); require('express')().listen(3000)"
    api = analyze(InMemorySourceTree({"package.json": manifest, "index.js": code})).components[0]
    assert {v.name: v.value for v in api.env}[variable] == dialect


def test_django_gets_backend_module() -> None:
    settings = (
        "import os\nDATABASES = {'default': {'ENGINE': os.environ['DB_ENGINE'], 'HOST': os.environ['DB_HOST']}}\n"
    )
    django = {
        "requirements.txt": "django\npsycopg2\n",
        "manage.py": "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'shop.settings')",
        "shop/settings.py": settings,
    }
    web = analyze(InMemorySourceTree(django)).components[0]
    assert {v.name: v.value for v in web.env}["DB_ENGINE"] == "django.db.backends.postgresql"
