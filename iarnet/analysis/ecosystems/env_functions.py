"""Variables that JavaScript or Go code reads through a function of its own, such as `need("API_URL")`."""

import re
from collections.abc import Sequence

from iarnet.analysis.ecosystems.manifests import find_regex_matches, line_number_at
from iarnet.analysis.ecosystems.scan_results import SourceScanResult

_FUNCTION = re.compile(
    r"^(?:export )?(?:func|function|const) (\w{1,60})(?: = )?\((\w{1,40})([^)\n]{0,200})\)[^\n]{0,200}"
    r"(?:\n[ \t][^\n]{0,200}|\n(?=\n)){0,20}",
    re.MULTILINE,
)
"""A top-level function, with its name, its first parameter, the other parameters and its indented body."""
_FAILURE = re.compile(r"\bthrow\b|process\.exit|\bpanic\(|\.(?:Fatal|Panic)|os\.Exit")
_MAX_FUNCTIONS = 20


def scan_env_functions(texts: Sequence[tuple[str, str]], facts: SourceScanResult) -> None:
    """Record the variables in calls of functions that read the variable in their first parameter.

    `texts` has the path and content of each file. A variable is required if the function fails and takes no default.
    """
    functions = {
        found[1]: "," not in found[3] and _FAILURE.search(found[0]) is not None
        for _, text in texts
        if "process.env[" in text or "os.Getenv(" in text or "os.LookupEnv(" in text
        for found in find_regex_matches(_FUNCTION, text)
        if re.search(rf"(?:process\.env\[|os\.(?:Getenv|LookupEnv)\(){found[2]}[\])]", found[0])
    }
    names = "|".join([*functions][:_MAX_FUNCTIONS])
    call = re.compile(rf"\b({names})\([\"']([A-Z][A-Z0-9_]{{1,200}})[\"'](?:, ?[\"']([^\"'\n]{{0,200}})[\"'])?")
    for path, text in texts if functions else ():
        for found in find_regex_matches(call, text):
            line = line_number_at(text, found.start())
            facts.record_env(found[2], path, line, required=functions[found[1]], default=found[3])
