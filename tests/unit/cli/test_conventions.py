"""The whole command tree has one verb, one flag and one argument order per idea."""

from collections import defaultdict

from typer.core import TyperArgument, TyperOption

from iarnet.cli.command_tree import COMMANDS
from iarnet.cli.program import GLOBAL_OPTIONS
from tests.support.cli import GROUPS, LEAVES, find_usage_error

OPTIONS = [(path, each) for path, leaf in LEAVES.items() for each in leaf.params if isinstance(each, TyperOption)]
ARGUMENTS = {path: [p for p in leaf.params if isinstance(p, TyperArgument)] for path, leaf in LEAVES.items()}
OTHER_VERBS = {
    *("list", "get", "info", "status", "describe", "cat", "new", "init", "register", "submit"),
    *("edit", "update", "configure", "extend", "delete", "remove", "discard", "unset", "destroy"),
}
OTHER_FLAGS = {
    *("--range", "--window", "--duration", "--expires-in", "--expires-after", "--watch"),
    *("--list", "--off", "--remove", "--delete"),
}


def test_tree_is_small_and_shallow() -> None:
    assert len(COMMANDS) <= 35
    assert [path for path in LEAVES if len(path) > 3] == []


def test_groups_use_the_standard_verbs() -> None:
    assert [path for path in LEAVES if len(path) > 1 and path[-1] in OTHER_VERBS] == []
    # These put an existing node on a list.
    assert {path[-2] for path in LEAVES if path[-1] == "add"} == {"peers", "allow", "deny", "trust"}


def test_every_group_accepts_the_aliases() -> None:
    aliases = {"ls": "list", "show": "get", "create": "add", "add": "create", "rm": "delete"}
    for *group, verb in (path for path in LEAVES if path[-1] in aliases):
        assert find_usage_error([*group, aliases[verb]]) == ""


def test_no_two_siblings_differ_only_in_number() -> None:
    paths = {*LEAVES, *GROUPS}
    assert [path for path in paths if (*path[:-1], f"{path[-1]}s") in paths] == [("admin", "roles", "grant")]


def test_each_idea_has_one_flag() -> None:
    assert [(path, each.opts) for path, each in OPTIONS if {*each.opts} & {*OTHER_FLAGS, *GLOBAL_OPTIONS}] == []
    assert [path for path, each in OPTIONS if "--secret" in each.opts and each.is_flag] == []


def test_each_short_flag_has_one_meaning() -> None:
    meanings = defaultdict(set)
    for _, option in OPTIONS:
        for name in (name for name in option.opts if len(name) == 2):
            meanings[name].add(max(option.opts, key=len))
    assert {name: found for name, found in meanings.items() if len(found) > 1} == {}
    for short in ("-a", "-c", "-d", "-f", "-y"):
        assert [path for path, each in OPTIONS if meanings[short] & {*each.opts} and short not in each.opts] == []


def test_application_is_an_argument_only_where_there_is_no_other() -> None:
    with_option = {path for path, each in OPTIONS if "--app" in each.opts}
    for path, arguments in ARGUMENTS.items():
        if any("APP" in str(each.metavar) for each in arguments):
            assert (len(arguments), arguments[0].required, path in with_option) == (1, False, True), path
        assert all(each.required for each in arguments if each.metavar == "COMPONENT"), path
