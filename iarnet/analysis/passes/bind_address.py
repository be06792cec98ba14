"""Servers that bind to localhost only, and so are unreachable in a container, or that accept only certain hosts."""

import json
import re
import shlex

from iarnet.analysis.app_draft import AppDraft, ComponentDraft
from iarnet.analysis.base import RepoFiles
from iarnet.analysis.declarations.dockerfile.stages import read_entrypoint_and_cmd
from iarnet.analysis.dockerfiles.instructions import needs_shell
from iarnet.analysis.ecosystems.server_commands import (
    SHELL_COMMENT,
    bind_server_command,
    expand_scripts,
    parse_server_command,
)
from iarnet.models.source_rewrite import SourceRewrite
from iarnet.planning.source_rewrites import mask_credentials

_LOOPBACK = "The server listens on localhost only, which is unreachable from outside its container"
_RULES = (
    ("allowed-hosts", r"(ALLOWED_HOSTS\b[^=]{0,40}= *[\[(])", r"\1'*', ", "Django rejects unlisted host names"),
    ("loopback", r"([\"'`])(?:127\.0\.0\.1|localhost|\[?::1\]?)((?::\d*)?[\"'`])", r"\g<1>0.0.0.0\2", _LOOPBACK),
    ("loopback", r"127\.0\.0\.1|localhost", "0.0.0.0", _LOOPBACK),
    ("loopback", r"(?<=[{,\s])(port\s{0,9}[:,}])(?!.*host)", r"host: '0.0.0.0', \1", _LOOPBACK),
)
"""Warning code, pattern, replacement and reason. The first match applies; the last rule adds a JavaScript option."""


def bind_all_interfaces(files: RepoFiles, app: AppDraft) -> None:
    """Rewrite the bind address to `0.0.0.0`, or the allowed hosts to `*`. The rewrite replaces the warning."""
    for draft in app.drafts:
        for warning in [each for each in draft.warnings if each.code in ("loopback", "allowed-hosts") and each.line]:
            file, line = warning.file or "", warning.line or 1
            text = "".join((files.text(file) or "").split("\n")[line - 1 : line])
            rules = _RULES if file.endswith((".js", ".ts", ".mjs", ".cjs")) and "host:" not in text else _RULES[:-1]
            rewrites = [
                SourceRewrite(file=file, line=line, old=found[0], new=found.expand(new), reason=reason)
                for code, pattern, new, reason in rules
                if code == warning.code and (found := re.search(pattern, text))
            ]
            if (warning.code == "loopback" and _is_default_overridden(draft, text)) or draft.rewrite_lines(
                rewrites[:1]
            ):
                draft.warnings.remove(warning)


def bind_development_servers(files: RepoFiles, app: AppDraft) -> None:
    """Pass the address and the port to servers such as `vite`, which take them only as arguments."""
    for draft in app.drafts:
        _bind_command(files, draft)


def _bind_command(files: RepoFiles, draft: ComponentDraft) -> None:
    build, port = draft.build, draft.facts.get("listen_port") or draft.port
    if not (build and port):
        return
    root = draft.profile.root if draft.profile else draft.root or "."
    head, _, generated = draft.generated_dockerfile.rpartition("\nCMD ")
    entrypoint, cmd = read_entrypoint_and_cmd(files, build.dockerfile, build.target) if build.dockerfile else ("", "")
    is_generated = bool(head) and not build.is_custom and "command" not in draft.facts
    argv = json.loads(generated) if is_generated else draft.facts.get("command", ())
    if not (argv or "entrypoint" in draft.facts) and parse_server_command(expand_scripts(files, root, cmd)).default:
        argv = ("/bin/sh", "-c", cmd) if needs_shell(cmd) else shlex.split(cmd)
    is_script = len(argv) == 3 and argv[1] == "-c"
    command = argv[2] if is_script else shlex.join(argv)
    whole = f"{' '.join(draft.facts.get('entrypoint', (entrypoint,)))} {command or cmd}"
    if _bind_script(files, draft, root, whole, port):
        return
    expanded = expand_scripts(files, root, command)
    if (bound := bind_server_command(command, expanded, port)) == command:
        return
    argv = (*argv[:2], bound) if is_script else tuple(shlex.split(bound))
    if is_generated:
        draft.set_dockerfile(f"{head}\nCMD {json.dumps(argv)}\n")
    else:
        draft.facts["command"] = argv
    draft.note("loopback", f"{draft.name} runs `{bound}`, so that it is reachable from outside its container.")


def _bind_script(files: RepoFiles, draft: ComponentDraft, root: str, command: str, port: int) -> bool:
    """Pass the arguments in the last line of a shell script, and return whether that line starts the server."""
    scripts: list[str] = []
    expanded = expand_scripts(files, root, command, scripts)
    lines = SHELL_COMMENT.sub("", (files.text(scripts[-1]) or "")[:20_000]).rstrip().split("\n") if scripts else [""]
    old = lines[-1].strip().removesuffix('"$@"').removesuffix("$@").rstrip()
    if old in ("", "exec") or not expanded.rstrip().endswith(expand_scripts(files, root, old)):
        return False
    new = bind_server_command(old, expanded, port)
    rewrite = SourceRewrite(file=scripts[-1], line=len(lines), old=old, new=new, reason=_LOOPBACK)
    if new != old and not draft.rewrite_lines([rewrite]):
        message = f"{draft.name}: {_LOOPBACK}. Change the command to `{mask_credentials(new)}`, and commit it."
        draft.warn("script-address", message, rewrite.file, rewrite.line)
    return True


def _is_default_overridden(draft: ComponentDraft, line: str) -> bool:
    """Return whether the line is the default of a flag that the command passes, or of a variable that is set."""
    command = " ".join((draft.facts.get("start_command") or "", *(draft.facts.get("command") or ())))
    flags = re.findall(r"[\"']-{0,2}(\w[\w-]{0,40})[\"']\s?,", line)
    return any(re.search(rf"\s--?{flag}[\s=]", command) for flag in flags) or any(
        draft.has_env(name) and not re.search(_RULES[2][1], draft.env_value(name) or "")
        for name in re.findall(r"\b[A-Z_]{0,40}(?:HOST|ADDR|BIND|LISTEN)[A-Z_]{0,40}\b", line)
    )
