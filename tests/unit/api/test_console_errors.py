"""The console knows every error code of the node."""

import json
import re
from pathlib import Path

ROOT = Path(__file__).parents[3]
PACKAGES = ("activities", "api", "iarnet", "workers", "workflows")
CLASS = re.compile(r"^class (\w+)\((\w+)\):", re.MULTILINE)
# Failures of tasks, deployments and activities also have codes without a class.
LITERAL_CODE = re.compile(r'(?:\bcode(?:, \w+)* ?= ?|"code": |_CODE = |\btype=)"((?:[A-Z][a-z]+)+)"')
CONSOLE_CODES = {"ConsoleError", "HttpError"}


def list_error_codes() -> set[str]:
    source = "\n".join(path.read_text() for package in PACKAGES for path in (ROOT / package).rglob("*.py"))
    classes, codes = CLASS.findall(source), {"IarnetError"}
    while derived := {name for name, base in classes if base in codes} - codes:
        codes |= derived
    return codes | set(LITERAL_CODE.findall(source))


def test_every_error_code_has_a_chinese_summary() -> None:
    summaries = json.loads((ROOT / "web/src/i18n/errors.zh.json").read_text())
    translated = {code for code, text in summaries.items() if re.search(r"[\u4e00-\u9fff]", text)}
    assert translated == list_error_codes() | CONSOLE_CODES
