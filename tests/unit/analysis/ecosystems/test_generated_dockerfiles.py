"""Generated Dockerfiles."""

import pytest

from iarnet.analysis.base import ProjectProfile
from iarnet.analysis.dockerfiles.instructions import cmd_instruction, needs_shell, prefix_last_command_with_exec
from iarnet.analysis.ecosystems.detector_registry import ECOSYSTEMS
from iarnet.runtime.dockerfile_parser import parse_dockerfile
from tests.unit.analysis.ecosystems.detection import package_json, try_detect

BUILD_SAMPLES = {
    "pip": {"requirements.txt": "flask\n", "app.py": "from flask import Flask\napp = Flask(__name__)\n"},
    "uv": {"pyproject.toml": "[project]\n", "uv.lock": "", "main.py": "print(1)\n"},
    "npm": {
        "package.json": package_json(scripts={"start": "node a.js"}, dependencies={"express": "4"}),
        "a.js": "app.listen(1234)",
    },
    "vite": {
        "package.json": package_json(scripts={"build": "vite build"}, devDependencies={"vite": "5"}),
        "index.html": "",
    },
    "go": {"go.mod": "module example.org/a\n", "main.go": "package main\n\nfunc main() {\n}\n"},
    "maven": {"pom.xml": "<project/>", "src/main/java/A.java": "class A { public static void main(String[] a) {} }"},
    "gradle": {"build.gradle": "", "src/main/java/A.java": "class A { public static void main(String[] a) {} }"},
    "static": {"index.html": ""},
    "hugo": {"hugo.toml": ""},
    "jekyll": {"_config.yml": "", "Gemfile": "jekyll"},
}


def sample_dockerfile(name: str) -> str:
    profiles = (try_detect(ecosystem, BUILD_SAMPLES[name]) for ecosystem in ECOSYSTEMS)
    profile: ProjectProfile = next(p for p in profiles if p and p.runnable)
    return profile.generated_dockerfile or ""


@pytest.mark.parametrize("name", BUILD_SAMPLES)
def test_dockerfile_is_portable_and_runs_as_non_root(name: str) -> None:
    text = sample_dockerfile(name)
    commands = parse_dockerfile(text)
    last = max(i for i, command in enumerate(commands) if command.cmd.upper() == "FROM")
    final = {command.cmd.upper(): command for command in commands[last:]}
    assert final["USER"].value[0] not in ("0", "root")
    assert final["CMD"].json
    assert not any(command.cmd.upper() in ("HEALTHCHECK", "ADD") for command in commands)
    assert "<<" not in text
    mounts = [flag for command in commands for flag in command.flags if flag.startswith("--mount")]
    assert all(flag.startswith("--mount=type=cache,") for flag in mounts)


@pytest.mark.parametrize(
    ("command", "expected"),
    [
        ("python app.py", 'CMD ["python", "app.py"]'),
        ("gunicorn 'a:b()'", 'CMD ["gunicorn", "a:b()"]'),
        ('node -e "a && b"', 'CMD ["node", "-e", "a && b"]'),
        ("serve -p $PORT", 'CMD ["/bin/sh", "-c", "exec serve -p $PORT"]'),
        ("echo '$HOME'", 'CMD ["echo", "$HOME"]'),
        ("A=1 B='x y' node a", 'CMD ["/bin/sh", "-c", "exec env A=1 B=\'x y\' node a"]'),
        ("a && b; c $X", 'CMD ["/bin/sh", "-c", "a && b; exec c $X"]'),
        ("a | b", 'CMD ["/bin/sh", "-c", "a | b"]'),
        ("a & b", 'CMD ["/bin/sh", "-c", "a & b"]'),
        ("a || b", 'CMD ["/bin/sh", "-c", "a || b"]'),
        ("exec a $X", 'CMD ["/bin/sh", "-c", "exec a $X"]'),
        ("a 'unclosed", 'CMD ["/bin/sh", "-c", "exec a \'unclosed"]'),
        ("a\nUSER root", 'CMD ["/bin/sh", "-c", "a\\nUSER root"]'),
    ],
)
def test_cmd_instruction(command: str, expected: str) -> None:
    assert cmd_instruction(command) == expected


def test_shell_detection_and_exec() -> None:
    assert [needs_shell(c) for c in ("a b", "a $B", "a *.js", "~/a", "")] == [False, True, True, True, True]
    assert prefix_last_command_with_exec("cd x && a") == "cd x && exec a"
    assert prefix_last_command_with_exec("a || b; c") == "a || b; exec c"
    assert prefix_last_command_with_exec("a; b || c") == "a; b || c"


@pytest.mark.parametrize(
    ("requirement", "library", "compiler"),
    [("psycopg", True, False), ("psycopg[binary]", False, False), ("psycopg[c]", True, True)],
)
def test_psycopg_extras_select_system_libraries(requirement: str, library: bool, compiler: bool) -> None:
    profile = try_detect(ECOSYSTEMS[0], {**BUILD_SAMPLES["pip"], "requirements.txt": f"flask\n{requirement}==3.2\n"})
    assert profile
    assert (
        "libpq5" in (profile.generated_dockerfile or ""),
        "libpq-dev" in (profile.generated_dockerfile or ""),
    ) == (library, compiler)
