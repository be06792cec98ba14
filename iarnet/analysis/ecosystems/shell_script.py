"""Fallback detector for a directory that is started by a shell script."""

import re

from iarnet.analysis.base import ProjectProfile, RepoFiles
from iarnet.analysis.dockerfiles import instructions
from iarnet.analysis.ecosystems import start_commands
from iarnet.analysis.ecosystems.evidence import EvidenceCollector
from iarnet.analysis.ecosystems.manifests import join_path, list_file_names
from iarnet.analysis.ecosystems.profile_builder import DetectedService, build_project_profile

START_SCRIPTS = ("start.sh", "run.sh", "entrypoint.sh", "main.sh", "server.sh")
_SHEBANG = re.compile(r"#!\s{0,20}\S{0,60}?(?:/|\s)(bash|zsh|dash|ash|sh)\b")
_LONG_RUNNING = re.compile(r"while\s{1,20}(?:true|:)|tail -f|sleep infinity")


class ShellScriptDetector:
    """Detects start scripts such as `start.sh`."""

    name = "shell"

    def detect(self, files: RepoFiles, root: str, start: str | None = None) -> ProjectProfile | None:
        """Return the profile for the declared or a conventionally named shell script, or None."""
        file_names = list_file_names(files, root)
        script = next((name for name in START_SCRIPTS if name in file_names), None)
        if start:
            script = next(
                (
                    w
                    for w in start_commands.split_command(start)
                    if w.removeprefix("./") in file_names and w.endswith(".sh")
                ),
                None,
            )
        if script is None:
            return None
        path = join_path(root, script.removeprefix("./"))
        text = files.text(path) or ""
        found = _SHEBANG.match(text)
        shell = found[1] if found else "sh"
        command = start or f"{shell} {script}"
        port = start_commands.parse_port(text)
        outline = DetectedService(
            root,
            "shell",
            path,
            command,
            line=1,
            kind="web" if port else "worker" if _LONG_RUNNING.search(text[:100_000]) else "job",
            fixed_port=port,
            render_dockerfile=lambda port, env: _render_dockerfile(shell, command, port),
        )
        return build_project_profile(outline, EvidenceCollector())


_SETUP_LINE = re.compile(
    r"#|set |cd |export |source |\. |echo |pip3? install |npm (?:ci|install)\b|python3? -m venv "
)


def extract_script_command(text: str) -> str:
    """Return the single simple command that a script runs after its setup lines, or an empty string."""
    lines = (line.strip() for line in text[:20_000].splitlines())
    remaining = [line for line in lines if line and not _SETUP_LINE.match(line)]
    return (
        remaining[0].removeprefix("exec ")
        if len(remaining) == 1 and not re.search(r"[&|;$`<>]", remaining[0])
        else ""
    )


def _render_dockerfile(shell: str, command: str, port: int | None) -> str:
    return instructions.join_lines(
        "FROM debian:bookworm-slim",
        instructions.apt_install((*(("zsh",) if shell == "zsh" else ()), "ca-certificates", "curl")),
        "RUN useradd --uid 10001 --create-home app && mkdir /app && chown 10001:10001 /app",
        "WORKDIR /app",
        "COPY --chown=10001:10001 . .",
        "USER 10001",
        instructions.expose_instruction(port),
        instructions.cmd_instruction(command),
    )
