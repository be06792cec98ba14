"""Suggests commands and options for typing errors, and for the habits of docker, fly, heroku and kubectl."""

import re
from collections.abc import Collection, Sequence
from difflib import get_close_matches
from itertools import takewhile

_MAX_SUGGESTIONS = 5
_INSTANCES = "(ps|po|pods?|dynos?|machines?|vms?|instances?|containers?|replicas?|components?|checks)"
_DATABASES = "(pg|mpg|postgres|postgresql|redis|mysql|mongo|mongodb|addons?|databases?|resources)"
_VARIABLES = "(config|env|vars?|variables?|configmaps?|cm)"

# Whole commands, by a pattern for the first words that were typed. The first match applies.
_PHRASES = {
    "config (use-context|set-context)|use|switch": ("iarnet context use NAME",),
    "config get-contexts": ("iarnet context ls",),
    "(auth )?whoami|config current-context|auth can-i": ("iarnet context show",),
    "auth token": ("iarnet admin tokens create DESCRIPTION",),
    "config (save|show)": ("iarnet apps export", "iarnet node config"),
    "(config )?validate|diff|build": ("iarnet plan", "iarnet deployments diff FROM TO"),
    f"{_VARIABLES} (set|add|create|edit)|(set|create) {_VARIABLES}|set$": ("iarnet env set NAME=VALUE",),
    f"{_VARIABLES} (get|show|pull)": ("iarnet env ls",),
    "config( view)?$": ("iarnet env ls", "iarnet node config"),
    "secrets? (set|add|create)|create secret": ("iarnet env set --sensitive NAME", "iarnet env secrets set NAME"),
    "secrets? import": ("iarnet env import --sensitive FILE",),
    "secrets? unset": ("iarnet env rm NAME", "iarnet env secrets rm NAME"),
    f"({_INSTANCES} |rollout )?restart|delete {_INSTANCES}": ("iarnet apps restart",),
    f"({_INSTANCES} |apps )?(stop|kill|pause|suspend)|maintenance( on)?$": ("iarnet apps stop",),
    f"({_INSTANCES} |apps )?(start|resume)|maintenance off": ("iarnet apps start",),
    f"{_INSTANCES} (scale|clone|destroy)": ("iarnet scale COMPONENT=N",),
    f"{_INSTANCES} (resize|type|update)|set resources|resize": ("iarnet deploy --set COMPONENT.memory=1Gi",),
    f"{_INSTANCES} exec|ssh|shell|sh|bash|attach|debug": ("iarnet exec COMPONENT sh",),
    f"{_INSTANCES} run|run detached": ("iarnet tasks jobs run COMPONENT COMMAND", "iarnet run IMAGE"),
    f"top {_INSTANCES}": ("iarnet apps metrics",),
    f"(get |describe )?{_INSTANCES}|get all|(get|describe|info|inspect|show)$": ("iarnet status",),
    "(ls|list)$": ("iarnet apps",),
    "(rollout |releases |deployments )?(undo|revert|rollback)": ("iarnet rollback",),
    "rollout status": ("iarnet deployments show", "iarnet deployments rollouts show"),
    "(rollout )?history|releases$": ("iarnet deployments ls", "iarnet deployments revisions"),
    "(delete|destroy) deploy(ments?)?|uninstall|discard": ("iarnet apps rm APP",),
    "launch|new|install|create$|create (app|deployment)|(apps|deployments) (create|add|new)": (
        "iarnet deploy URL",
        "iarnet apps import URL",
    ),
    "apply|redeploy|upgrade|release$": ("iarnet deploy",),
    "(git )?push$": ("iarnet deploy", "iarnet deployments on-push set"),
    "set image|images?": ("iarnet deploy --set COMPONENT.image=IMAGE", "iarnet deploy --pull"),
    "(edit|patch) deploy(ments?)?|patch": ("iarnet deploy --set KEY=VALUE",),
    "(apps )?rename": ("iarnet apps set --title TEXT",),
    "link|unlink|git remote": ("iarnet status  # a checkout's application is found by its origin; or pass -a APP",),
    f"{_DATABASES} backups": ("iarnet backups ls", "iarnet backups create NAME"),
    f"{_DATABASES} credentials": ("iarnet resources show NAME", "iarnet resources rotate NAME"),
    f"{_DATABASES}$": ("iarnet resources ls", "iarnet resources create TYPE NAME"),
    "volumes (extend|resize)": ("iarnet deploy --set COMPONENT.storage=10Gi",),
    "label nodes?": ("iarnet providers set ID --label KEY=VALUE",),
    "docs|explain|api-resources": ("iarnet help",),
    "drains": ("iarnet logs --follow --json",),
    "volumes snapshots": ("iarnet backups ls",),
    "expose": ("iarnet domains create DOMAIN COMPONENT", "iarnet deploy --set COMPONENT.publish=true"),
    "(get |describe )nodes?|nodes|cluster-info|cluster|(platform )?regions": (
        "iarnet providers ls",
        "iarnet network peers ls",
    ),
    "console": ("iarnet open --console", "iarnet exec COMPONENT sh"),
    "dashboard|ui": ("iarnet open --console",),
    "cp|sftp|scp": ("iarnet exec COMPONENT cat PATH",),
    "tail": ("iarnet logs --follow",),
    "buildpacks|stack": ("iarnet analyze --explain",),
    "fork": ("iarnet retry --set KEY=VALUE", "iarnet environments create NAME"),
    "version": ("iarnet --version",),
    "completion|autocomplete": ("iarnet --install-completion",),
}

# The words of the tree, with what other tools call them.
_SYNONYMS = {
    "ls": "list get",
    "show": "describe info inspect view status cat check",
    "create": "add new register submit init capture",
    "set": "edit update configure change enable add create login",
    "rm": "delete remove destroy unset del drop clear disable logout",
    "apps": "application",
    "autoscale": "hpa autoscaler autoscaling",
    "backups": "snapshot dump",
    "bind": "attach link",
    "unbind": "detach unlink",
    "connect": "psql cli shell console",
    "costs": "billing invoice",
    "deployments": "release deploy build",
    "domains": "cert certificate ingress dns ssl tls",
    "endpoints": "ip ep port",
    "env": "config var variable configmap cm",
    "environments": "pipeline stage",
    "firewall": "networkpolicy networkpolicies netpol",
    "grant": "add",
    "jobs": "cron cronjob scheduler schedule",
    "login": "signin auth",
    "logout": "signout",
    "metrics": "stat usage top",
    "on-push": "push webhook",
    "open": "browse url",
    "policies": "scheduler policy",
    "port-forward": "proxy tunnel forward",
    "previews": "reviewapp",
    "projects": "namespace ns org organization space",
    "registries": "registry",
    "renew": "extend",
    "network": "wireguard",
    "resources": "db database addon pg mpg postgres postgresql redis mysql mongo mongodb storage bucket",
    "roles": "access rolebinding permission",
    "services": "svc",
    "tokens": "authorization key",
    "users": "member team account",
    "volumes": "vol pv pvc disk",
}

# A pattern for `COMMAND OPTION`, an option that the command must have, and the advice. The first match applies.
_OPTION_ADVICE = (
    ("run (-a|--app)", "", "To run a command of an application, use `iarnet tasks jobs run COMPONENT COMMAND`."),
    ("run (-i|-t|--tty)", "", "For a shell, use `iarnet exec COMPONENT sh`."),
    ("run --rm", "", "A task's container is always removed: `iarnet run IMAGE`."),
    ("run --image", "", "The image is an argument: `iarnet run IMAGE`."),
    ("up (-d|--detach|--build|-a|--app)", "", "`iarnet up` starts a node. To deploy, use `iarnet deploy`."),
    ("down .*", "", "`iarnet down` stops the node. To stop an application, use `iarnet apps stop`."),
    ("exec (-c|-C|--container|--component|--command)", "", "Use `iarnet exec COMPONENT COMMAND`."),
    ("logs (-p|--previous)", "", "`iarnet logs` includes the lines of former instances."),
    ("logs --no-tail", "", "`iarnet logs` returns at once unless you pass --follow."),
    (".* (-i|--image)", "--set", "Use `iarnet deploy --image IMAGE`, or --set COMPONENT.image=IMAGE."),
    (".* (--replicas|--count)", "--app", "Use `iarnet scale COMPONENT=N`, such as web=3."),
    ("(deploy|scale) --(vm-.*|memory|cpus?|size)", "", "Use `iarnet deploy --set COMPONENT.memory=1Gi`, or .cpu=2."),
    (".* --dry-run", "--fetch", "Use `iarnet plan`."),
    (".* --build-arg", "--set", "Use --set COMPONENT.build.args.NAME=VALUE."),
    (".* --strategy", "--fetch", "Use --set COMPONENT.rollout.strategy=canary."),
    (".* (-r|--region)", "--fetch", "Use --set COMPONENT.placement.region=NAME."),
    (".* (-p|--port)", "--fetch", "Use --set COMPONENT.port=PORT."),
    (".* --(remote-only|local-only|build|now|wait)", "--fetch", "`iarnet deploy` builds on the node, and waits."),
    (".* (-f|--file|--filename)", "--compose-file", "Use --compose-file PATH. iarnet.yaml is always read."),
    (".* (-b|--branch|--tag|--commit)", "--ref", "Use --ref REF."),
    (".* --(to-revision|to|version)", "--revision", "Use --revision REV."),
    (".* (-t|--tail|-w|--watch)", "--follow", "To stream new output, use --follow."),
    (".* (-w|--watch)", "--app", "To follow changes, use `iarnet apps events --follow`."),
    (".* --(num|lines)", "--tail", "Use --tail N."),
    (".* (-d|-i|-s|--dyno|--ps|--container|--service|--instance|--process.*)", "--component", "Use -c COMPONENT."),
    (".* (-f|--force|--confirm)", "--yes", "To skip the confirmation, use --yes."),
    (".* --secret", "--sensitive", "Use --sensitive."),
    (".* --(range|window|last)", "--since", "Use --since."),
    (".* --(duration|expir.*)", "--ttl", "Use --ttl."),
    (".* (-o|-j|--output|--format)", "", "For machine-readable output, use --json."),
    (".* (-n|--namespace|--org|--team)", "", "Select a project with --project NAME."),
    (".* (-A|--all-namespaces)", "", "Lists cover all of your projects, unless --project selects one."),
    ("env secrets .* (-a|--app)", "", "For an application's secret variable, use `iarnet env set --sensitive NAME`."),
    ("resources create (-a|--app)", "", "Create it first, then run `iarnet resources bind -a APP NAME`."),
    (".* (-a|--app)", "", "This command is not limited to an application. Omit the option."),
    (" (-v|-V)", "", "Use `iarnet --version`."),
)

# For missing or surplus arguments.
_EXAMPLES = {
    "logs": "iarnet logs -a shop -c web",
    "exec": "iarnet exec -a shop web sh",
    "scale": "iarnet scale -a shop web=3",
    "rollback": "iarnet rollback -a shop --revision r3",
    "apps restart": "iarnet apps restart -a shop -c web",
    "apps port-forward": "iarnet apps port-forward -a shop db 5432",
    "domains create": "iarnet domains create -a shop shop.example.com web",
    "resources create": "iarnet resources create postgres main",
    "volumes create": "iarnet volumes create corpus",
}


def suggest_commands(group: Sequence[str], args: Sequence[str], paths: Sequence[tuple[str, ...]]) -> list[str]:
    """Return the command lines that an unknown command may stand for, best first.

    Args:
        group: The words that were recognized, such as `("apps",)`.
        args: The unknown word and what follows it. `config:set` and `pod/web` count as two words.
        paths: All groups and commands of the tree.
    """
    typed = re.split("[ :/]", " ".join(takewhile(lambda word: not word.startswith("-"), args)).lower())
    words = [*group, *typed[:3]]
    for pattern, usages in _PHRASES.items():
        if (match := re.match(f"({pattern})(?= |$)", " ".join(words))) and len(match[0].split()) > len(group):
            return list(usages)
    names = {name for path in paths for name in path}
    meanings = [{word} for word in group] + [_find_meanings(word, names) for word in typed[:3]]
    unknown = meanings[len(group)] = meanings[len(group)] or set(get_close_matches(typed[0], names, 2, 0.75))
    known = set[str]().union(*meanings)
    scores = {
        path: min(len(known.intersection(path)), sum(not each.isdisjoint(path) for each in meanings))
        for path in paths
        if path[-1] in known and unknown.intersection(path)
    }
    best = sorted(
        (path for path in scores if scores[path] == max(scores.values())),
        key=lambda path: (len(path), path[0] != "apps"),
    )
    is_common = len(best) > _MAX_SUGGESTIONS
    if not group and any(meanings[1:2]) and (not best or (is_common and scores[best[0]] == 1)):
        return suggest_commands((), typed[1:], paths)  # the noun says more, as in `get events`
    if group and is_common and scores[best[0]] <= len(group):
        return []  # a common verb that this group lacks
    complete = [path for path in best if len(path) == scores[path]]
    if not complete and (typed[0],) in paths:
        best = list(dict.fromkeys([(typed[0],), *best]))
    return [" ".join(("iarnet", *path)) for path in (complete or best)[:_MAX_SUGGESTIONS]]


def suggest_usage(path: Sequence[str], error: str, options: Collection[str]) -> str:
    """Return advice on the parser's `error` for the command at `path`, which has these options, or ""."""
    command = " ".join(path)
    if option := re.match(r"No such option: (\S+)|.*'(--tail)'", error):
        for pattern, needed, advice in _OPTION_ADVICE:
            if re.fullmatch(pattern, f"{command} {option[1] or option[2]}") and (not needed or needed in options):
                return advice
    if command in _EXAMPLES:
        return f"Example: {_EXAMPLES[command]}"
    return "Name the application with -a APP." if "extra argument" in error and "--app" in options else ""


def _find_meanings(word: str, names: Collection[str]) -> set[str]:
    forms = {word, f"{word}s", word.removesuffix("s")}
    return {name for name in names if not forms.isdisjoint((name, *_SYNONYMS.get(name, "").split()))}
