"""Rewriting of Dockerfiles for the BuildKit version built into an engine. Pure.

Engines from before 2023 support neither `--link`, which is only an optimization and is dropped, nor heredocs, so a
`RUN` with a heredoc becomes an ordinary `RUN`. Variables in `FROM` are expanded here, so that the engine uses exactly
the image that was checked. Everything else is unchanged, and the engine reports what it doesn't support.
"""

import csv
import json
import re
from collections.abc import Mapping
from dataclasses import dataclass
from itertools import takewhile
from typing import TYPE_CHECKING

from iarnet.errors import BuildFailed
from iarnet.models.image import is_locally_built
from iarnet.runtime.dockerfile_parser import parse_dockerfile

if TYPE_CHECKING:
    from dockerfile import Command

_DROPPED_FLAGS = {
    # Builds get no secrets, so optional secret and SSH mounts are dropped.
    "run": re.compile(r"(?<!\S)--mount=(?!\S*\brequired\b)\S*\btype=(?:secret|ssh)\b\S*\s*"),
    "copy": re.compile(r"--link(?:=\w+)?(?=\s)\s*"),
    "add": re.compile(r"--link(?:=\w+)?(?=\s)\s*"),
    "healthcheck": re.compile(r"--start-interval=\S+\s*"),
}
# Every engine has a built-in Dockerfile frontend; dropping this directive avoids pulling one from a registry.
_SYNTAX = re.compile(
    r"#\s{0,9}syntax\s{0,9}=\s{0,9}(?:docker\.io/)?docker/dockerfile(?::1[.\d]{0,9})?\s{0,9}", re.IGNORECASE
)
_DIRECTIVE = re.compile(r"#\s{0,9}\w{1,20}\s{0,9}=")
_VARIABLE = re.compile(r"\$(?:\{(?P<braced>\w+)(?:(?P<operator>:?[-+])(?P<word>[^}]{0,4096}+))?\}|(?P<plain>\w+))")
_LITERAL_IMAGE = re.compile(r"[\w\[][\w.:/@\[\]-]*", re.ASCII)
_LINE = re.compile(r"line (\d+)")
# The maximum length of an image name, and the total size that nested ARG references may expand to.
_MAX_LENGTH, _EXPANSION_BUDGET = 4096, 1 << 16


@dataclass(frozen=True)
class AdaptedDockerfile:
    """A Dockerfile that is ready to build.

    Attributes:
        text: The rewritten Dockerfile.
        declared: Names of the build arguments that it declares.
        bases: Base images that the engine needs, with overrides applied.
        copy_sources: Images that `COPY --from` and `RUN --mount` read, with overrides applied.
    """

    text: str
    declared: frozenset[str]
    bases: tuple[str, ...]
    copy_sources: tuple[str, ...] = ()


@dataclass(frozen=True)
class DockerfileStagePreamble:
    """A context file to copy into every stage, and build-time variables that are set to its path."""

    file: str
    target: str
    variables: tuple[str, ...]

    def text(self, *, copy: bool) -> str:
        """Return the instructions to insert after `FROM`; the `COPY` only with `copy`."""
        args = "\n".join(f"ARG {name}={self.target}" for name in self.variables)
        return f"COPY {self.file} {self.target}\n{args}" if copy else args


def adapt_dockerfile_for_engine(
    text: str,
    *,
    where: str,
    args: Mapping[str, str],
    base_images: Mapping[str, str],
    preamble: DockerfileStagePreamble | None = None,
    platform: tuple[str, str] = ("linux", "amd64"),
) -> AdaptedDockerfile:
    """Rewrite a Dockerfile for the engine, apply base image overrides and start each stage with `preamble`.

    `platform` is the engine's operating system and architecture, which define variables such as `TARGETARCH`.

    Raises:
        BuildFailed: The Dockerfile is invalid, exceeds a limit or uses another application's image.
    """
    adapter = _Adapter(where, args, base_images, preamble, platform)
    lines = _without_syntax(text.splitlines())
    for command in _parse(text, where):
        first, last = command.start_line - 1, command.end_line
        raw = "\n".join(lines[first:last])
        new = adapter.adapt(command, raw)
        if new != raw:
            # Keep the number of list elements, so that later line numbers stay valid.
            changed = new.split("\n")
            lines[first:last] = changed if len(changed) == last - first else [new, *[""] * (last - first - 1)]
    return AdaptedDockerfile(
        "\n".join(lines) + "\n",
        frozenset(adapter.declared),
        tuple(dict.fromkeys(adapter.bases)),
        adapter.copy_sources,
    )


def _without_syntax(lines: list[str]) -> list[str]:
    """Remove the `syntax` directive, keeping other directives at the top and line numbers unchanged."""
    top = list(takewhile(_DIRECTIVE.match, lines))
    directives = [line for line in top if not _SYNTAX.fullmatch(line)]
    return [*directives, *[""] * (len(top) - len(directives)), *lines[len(top) :]]


def override_base_image(image: str, base_images: Mapping[str, str]) -> str:
    """Return the replacement of an image: by name and tag, or by name alone, in which case the tag is kept."""
    for name in dict.fromkeys((image, _short_name(image), _with_default_tag(_short_name(image)))):
        if name in base_images:
            return base_images[name]
    name, colon, tag = _short_name(image).partition(":")
    replacement = base_images.get(name)
    return f"{replacement}{colon}{tag}" if replacement else image


def _parse(text: str, where: str) -> tuple["Command", ...]:
    try:
        commands = parse_dockerfile(text)
    except ValueError as error:
        line = _LINE.search(str(error))
        location = f"{where}:{line[1]}" if line else where
        raise BuildFailed(
            f"The Dockerfile can't be parsed: {error}", where=location, hint="Fix the syntax error on that line."
        ) from error
    if not any(command.cmd.lower() == "from" for command in commands):
        raise BuildFailed("The Dockerfile has no FROM instruction.", where=where, hint="Start it with FROM.")
    return commands


class _Adapter:
    """Rewrites the instructions of one Dockerfile in order, tracking its arguments and stages."""

    def __init__(
        self,
        where: str,
        args: Mapping[str, str],
        base_images: Mapping[str, str],
        preamble: DockerfileStagePreamble | None,
        platform: tuple[str, str],
    ) -> None:
        self._where, self._args, self._base_images, self._preamble = where, args, base_images, preamble
        values = {"OS": platform[0], "ARCH": platform[1], "PLATFORM": "/".join(platform)}
        self._global_args = {side + name: value for side in ("BUILD", "TARGET") for name, value in values.items()}
        self._sources: dict[str, str] = {}
        self._expansion_budget, self._line = _EXPANSION_BUDGET, 0
        self._stages: set[str] = set()
        self.declared: set[str] = set()
        self.bases: list[str] = []

    @property
    def copy_sources(self) -> tuple[str, ...]:
        """The images that `--from` options name. Such an option may also name a later stage."""
        return tuple(image for name, image in self._sources.items() if name and name.lower() not in self._stages)

    def adapt(self, command: "Command", raw: str) -> str:
        kind, self._line = command.cmd.lower(), command.start_line
        text = _DROPPED_FLAGS[kind].sub("", raw) if kind in _DROPPED_FLAGS else raw
        if kind == "arg":
            self._declare(command.value)
        elif kind == "from":
            return self._stage(command, text)
        elif kind == "copy":
            return self._copy(command.flags, text)
        elif kind == "run":
            if any(len(flag) > _MAX_LENGTH for flag in command.flags):
                raise BuildFailed(
                    "A RUN option is too long.", where=f"{self._where}:{self._line}", hint="Shorten it."
                )
            for image in _mount_sources(command.flags):
                text = text.replace(f"from={image}", f"from={self._source(image)}")
            return _inline_heredoc(command, text) if command.heredocs else text
        elif kind == "onbuild":  # a later build would run this instruction unchecked
            for word in re.split(r"[\s=,]+", re.sub(r"[\"'\\]", "", command.original)):
                self._base(word)
        return text

    def _declare(self, words: tuple[str, ...]) -> None:
        for name, has_default, default in (word.partition("=") for word in words):
            self.declared.add(name)
            if self._stages:
                continue
            if name in self._args:
                self._global_args[name] = self._args[name]
            elif has_default:
                self._global_args[name] = self._expand(default.strip("\"'"))

    def _stage(self, command: "Command", text: str) -> str:
        words: tuple[str, ...] = command.value or ("",)
        image = self._expand(re.sub("[\"']", "", words[0]))
        if any(re.search(r"[\s\"'\\]", flag) for flag in command.flags):  # written back, it could change the image
            raise BuildFailed(
                "A FROM option contains whitespace, a quote or a backslash.",
                where=f"{self._where}:{self._line}",
                hint="Remove it.",
            )
        if not _LITERAL_IMAGE.fullmatch(image):
            raise BuildFailed(
                f"FROM expands to {image[:100]!r}, which is not an image name.",
                where=f"{self._where}:{self._line}",
                hint="Give each variable a value, and use only $NAME, ${NAME:-default} or ${NAME:+value}, unnested.",
            )
        is_external = image.lower() not in self._stages and image != "scratch"
        if is_external:
            image = self._base(image)
            self.bases.append(image)
        if image != words[0]:
            text = " ".join(("FROM", *command.flags, image, *words[1:]))
        named = len(words) == 3 and words[1].lower() == "as"
        self._stages.add(words[2].lower() if named else f"#{len(self._stages)}")
        return f"{text}\n{self._preamble.text(copy=is_external)}" if self._preamble else text

    def _copy(self, flags: tuple[str, ...], text: str) -> str:
        source = next((flag.partition("=")[2] for flag in flags if flag.startswith("--from=")), "")
        return text.replace(f"--from={source}", f"--from={self._source(source)}", 1) if source else text

    def _source(self, name: str) -> str:
        """Resolve a `--from` value, which is a stage or an image."""
        if name.isdigit() or name.lower() in self._stages:
            return name
        self._sources[name] = self._base(name)
        return self._sources[name]

    def _base(self, image: str) -> str:
        if is_locally_built(image):
            raise BuildFailed(
                f"The Dockerfile uses {image}, which was built for an application and is private to it.",
                where=self._where,
                hint="Use an image from a registry.",
            )
        return override_base_image(image, self._base_images)

    def _expand(self, text: str) -> str:
        """Expand ARG references within a size budget; nested references could otherwise exhaust memory."""

        def value(match: re.Match[str]) -> str:
            current, operator = self._global_args.get(match["braced"] or match["plain"]), match["operator"] or ""
            is_set = bool(current) if operator.startswith(":") else current is not None
            if operator.endswith("+"):
                expansion = _VARIABLE.sub(value, match["word"]) if is_set else ""
            else:
                expansion = (current or "") if is_set else _VARIABLE.sub(value, match["word"] or "")
            self._expansion_budget -= len(expansion)
            if self._expansion_budget < 0:
                raise self._too_long_error()
            return expansion

        result = _VARIABLE.sub(value, text)
        if len(result) > _MAX_LENGTH:
            raise self._too_long_error()
        return result

    def _too_long_error(self) -> BuildFailed:
        return BuildFailed(
            "The ARG values before the first FROM expand to an image name that is too long.",
            where=f"{self._where}:{self._line}",
            hint=f"Keep their default values under {_MAX_LENGTH:,} characters.",
        )


def _mount_sources(flags: tuple[str, ...]) -> set[str]:
    """Return the images and stages that a step mounts, parsed as BuildKit does: CSV with case-insensitive keys."""
    mounts = [flag.partition("=")[2] for flag in flags if flag.startswith("--mount=")]
    fields = [field.partition("=") for line in csv.reader(mounts) for field in line]
    return {value for name, _, value in fields if name.strip().lower() == "from"}


def _inline_heredoc(command: "Command", raw: str) -> str:
    content = command.heredocs[0].content
    flags = " ".join(["RUN", *command.flags])
    only_heredoc = len(command.heredocs) == 1 and re.fullmatch(r"<<-?\s*[\"']?\w+[\"']?", " ".join(command.value))
    if not only_heredoc or content.startswith("#!"):
        return raw
    return f"{flags} {json.dumps(['/bin/sh', '-c', content])}"


def _short_name(image: str) -> str:
    return image.removeprefix("docker.io/").removeprefix("library/")


def _with_default_tag(image: str) -> str:
    return image if ":" in image.rsplit("/", 1)[-1] or "@" in image else f"{image}:latest"
