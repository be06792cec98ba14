"""A program with a mistake in it is the same program."""

import pytest

from iarnet.analysis.ecosystems.python.detector import Python
from iarnet.analysis.ecosystems.python.syntax import parse_most
from tests.unit.analysis.ecosystems.recognising import codes, found

SHOP = """import os
from flask import Flask, request

URL = os.environ["DATABASE_URL"]


def create_app():
    app = Flask(__name__)

    @app.route("/health")
    def health():
        return {
            "ok": 1,
            "by": request.host,
        }

    return app


if __name__ == "__main__":
    create_app().run(port=5050)
"""


@pytest.mark.parametrize(
    ("right", "wrong", "line"),
    [
        ("def create_app():", "def create_app(:", 7),
        ("def create_app():", "def create_app()", 7),
        ("def health():", "def health(:", 11),
        ("import Flask, request", "import Flask,, request", 2),
        ("import Flask, request", "import (Flask, request", 2),
        ("Flask(__name__)", "Flask(__name__))", 8),
        ("Flask(__name__)", "Flask(__name__", 8),
        ('"ok": 1,', '"ok": 1', 13),
        ('"/health"', '"/health', 10),
        ("        }\n", "", 12),
        ('"ok": 1,', '"ok": """1,', 13),
        ("URL =", "<<<<<<< HEAD\nURL =", 4),
        ("URL =", 'print "hello"\nURL =', 4),
        ("URL =", "  URL =", 4),
    ],
)
def test_a_mistake_makes_no_other_program(right: str, wrong: str, line: int) -> None:
    whole = found(Python(), {"shop.py": SHOP, "requirements.txt": "flask\n"})
    broken = found(Python(), {"shop.py": SHOP.replace(right, wrong, 1), "requirements.txt": "flask\n"})
    assert broken.start_command == whole.start_command == "gunicorn --bind 0.0.0.0:5050 'shop:create_app()'"
    assert (broken.framework, broken.kind, broken.ports) == (whole.framework, whole.kind, whole.ports)
    assert (codes(whole), codes(broken)) == ([], ["syntax"])
    assert (broken.warnings[0].file, broken.warnings[0].line) == ("shop.py", line)


def test_of_a_file_full_of_mistakes_the_beginning_counts() -> None:
    tree, mistake = parse_most(SHOP + 'print "hello"\n' * 5000)
    assert len(tree.body) > 4
    assert mistake
    assert mistake.lineno == 22


def test_a_file_with_the_usual_name_is_a_program_whatever_is_in_it() -> None:
    assert found(Python(), {"main.py": 'print "hello"\n'}).start_command == "python main.py"
