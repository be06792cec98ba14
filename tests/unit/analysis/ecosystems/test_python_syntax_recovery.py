"""A syntax error doesn't change which Python service is detected."""

import pytest

from iarnet.analysis.ecosystems.python.detector import PythonDetector
from iarnet.analysis.ecosystems.python.syntax_recovery import parse_with_syntax_recovery
from tests.unit.analysis.ecosystems.detection import detect, warning_codes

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
def test_syntax_error_only_adds_a_warning(right: str, wrong: str, line: int) -> None:
    valid = detect(PythonDetector(), {"shop.py": SHOP, "requirements.txt": "flask\n"})
    broken = detect(PythonDetector(), {"shop.py": SHOP.replace(right, wrong, 1), "requirements.txt": "flask\n"})
    assert broken.start_command == valid.start_command == "gunicorn --bind 0.0.0.0:5050 'shop:create_app()'"
    assert (broken.framework, broken.kind, broken.ports) == (valid.framework, valid.kind, valid.ports)
    assert (warning_codes(valid), warning_codes(broken)) == ([], ["syntax"])
    assert (broken.warnings[0].file, broken.warnings[0].line) == ("shop.py", line)


def test_keeps_the_beginning_of_a_file_with_many_errors() -> None:
    tree, error = parse_with_syntax_recovery(SHOP + 'print "hello"\n' * 5000)
    assert len(tree.body) > 4
    assert error
    assert error.lineno == 22


def test_conventional_entry_file_is_detected_despite_errors() -> None:
    assert detect(PythonDetector(), {"main.py": 'print "hello"\n'}).start_command == "python main.py"
