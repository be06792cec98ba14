"""Setup commands that a repository declares or documents. They are offered to the user, and never run unasked."""

import re
import shlex
from collections.abc import Iterator

from iarnet.analysis.app_draft import ComponentDraft
from iarnet.analysis.base import RepoFiles
from iarnet.analysis.ecosystems.manifests import get_nested_mapping, join_path, read_json
from iarnet.analysis.ecosystems.migration_commands import APP_OBJECT, SETUP_SCRIPT, runs_migrations
from iarnet.analysis.readme_instructions import read_readme

_MAX_COMMANDS = 4
_SETUP_FILE = r"[\w/-]{0,60}(?:init|seed|setup[_-]?db|create[_-]?(?:db|tables|database)|populate)[\w-]{0,30}"
_COMMANDS = {
    "python": r"flask (?:(?:--app|-A)[ =]\S{1,100} )?(?!run\b|shell\b|routes\b|db (?:init|migrate|revision))[a-z]"
    rf"|python3? (?:\./)?manage\.py (?:loaddata|create|init|seed|setup|populate|load)|python3? {_SETUP_FILE}\.py",
    "node": rf"node {_SETUP_FILE}\.[cm]?js",
    "php": r"php artisan db:seed",
}
_PROMPT = r"[ \t]{0,12}(?:\([\w.-]{1,40}\) ?)?(?:[\w@:~/.\\-]{0,60}[$>%] {0,4})?"
_DESTRUCTIVE = re.compile(r"drop|reset|clear|delete|destroy|flush|downgrade|rollback|test|lint")


def find_setup_commands(files: RepoFiles, draft: ComponentDraft) -> list[str]:
    """Return the commands in `app.json`, `package.json` and the README that prepare a server's data."""
    root, profile = draft.root or ".", draft.profile
    hook = get_nested_mapping(read_json(files, join_path(root, "app.json")), "scripts").get("postdeploy")
    hook = hook.get("command") if isinstance(hook, dict) else hook
    ecosystem = profile.ecosystem if profile else ""
    scripts = get_nested_mapping(read_json(files, join_path(root, "package.json")), "scripts")
    runner = "bun" if "FROM oven/bun" in draft.generated_dockerfile else "npm"
    found = [
        *([hook] if isinstance(hook, str) and 0 < len(hook) <= 500 and hook.isprintable() else ()),
        *(f"{runner} run {name}" for name in scripts if ecosystem == "node" and SETUP_SCRIPT.fullmatch(name)),
        *(_complete(draft, command) for command in _read_documented(files, root, ecosystem)),
    ]
    is_migrated = bool(profile and profile.migration_command)
    unique = (each for each in dict.fromkeys(found) if each == hook or not (is_migrated and runs_migrations(each)))
    return sorted(unique, key=lambda each: (not runs_migrations(each), "seed" in each))[:_MAX_COMMANDS]


def _read_documented(files: RepoFiles, root: str, ecosystem: str) -> Iterator[str]:
    """Yield the commands that fill a line or a code span of the README. Placeholders and shell syntax exclude one."""
    if ecosystem not in _COMMANDS:
        return
    command = rf"(?:\w{{2,6}} run )?((?:{_COMMANDS[ecosystem]})[\w ./:=-]{{0,200}}?)"
    for directory in dict.fromkeys((root, files.base)):
        text = read_readme(files, directory)[1]
        found = re.findall(rf"(?m)(?:^{_PROMPT}|`){command} {{0,40}}(?:`|#|\r?$)", text)
        yield from (each for each in found if not _DESTRUCTIVE.search(each))


def _complete(draft: ComponentDraft, command: str) -> str:
    """Add the options that a command needs in production, or that a developer would have in the shell."""
    if command.startswith("php artisan") and "--force" not in command:
        return f"{command} --force"
    app_object = APP_OBJECT.search(str(draft.facts.get("start_command") or ""))
    if app_object and re.match(r"flask (?!-)", command):
        return command.replace("flask", f"flask --app {shlex.quote(app_object[0])}", 1)
    return command.replace("./manage.py", "manage.py")
