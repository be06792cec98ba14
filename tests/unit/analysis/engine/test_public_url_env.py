"""Public URL variables that default to localhost are set explicitly."""

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree


@pytest.mark.parametrize(
    ("read", "expected"),
    [
        ("os.getenv('SITE_ROOT', 'http://localhost:8000')", {"SITE_ROOT": "http://localhost:8000"}),
        ("os.getenv('APP_URL', 'http://localhost/notes')", {"APP_URL": "http://localhost:8000/notes"}),
        ("os.getenv('BASE_URL', 'http://localhost:5999')", {}),
        ("os.getenv('SITE_URL', 'https://notes.example.com')", {}),
    ],
)
def test_sets_variable_that_defaults_to_own_localhost_url(read: str, expected: dict[str, str]) -> None:
    files = {
        "requirements.txt": "django\n",
        "manage.py": "os.environ.setdefault('DJANGO_SETTINGS_MODULE', 'notes.settings')",
        "notes/settings.py": f"import os\nA = {read}\n",
        "notes/wsgi.py": "application = 1",
    }
    web = analyze(InMemorySourceTree(files)).components[0]
    assert {env.name: env.value for env in web.env if env.name.endswith(("URL", "ROOT")) and env.value} == expected
