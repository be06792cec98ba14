"""Rewriting of Dockerfiles for the BuildKit built into an engine, so that it fetches nothing unchecked. Pure.

Every image is written as the literal name that was checked, and a remote `ADD` source becomes a `COPY` from an image
that holds the node's download (decision 0082).

Engines from before 2023 support neither `--link`, which is only an optimization and is dropped, nor heredocs, so a
`RUN` with a heredoc becomes an ordinary `RUN`. The engine reports anything else that it doesn't support.

They also lack the `env` option of secret mounts, so the step's shell exports the variable from a mounted file. The
same happens for a secret that has the name of an `ARG` (decision 0235).
"""

import csv
import io
import re
from collections import ChainMap
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from iarnet.errors import BuildFailed
from iarnet.models.image import is_locally_built
from iarnet.providers.builds.dockerfile_syntax import (
    INSTRUCTIONS,
    MAX_WORD_LENGTH,
    Dockerfile,
    ExpansionTooLong,
    expand_word,
    format_heredocs,
    format_instruction,
)
from iarnet.runtime.dockerfile_inputs import SHELL_VARIABLE, parse_secret_mount
from iarnet.runtime.dockerfile_parser import Command, parse_dockerfile
from iarnet.sources.base import RemoteSource

FRONTEND_ARG = "BUILDKIT_SYNTAX"
"""The build argument that overrides the `syntax` directive."""

# Builds get no SSH agent, so optional SSH mounts are dropped.
_DROPPED_FLAG = re.compile(r"--link(?:=\w+)?|--mount=(?!.*\brequired\b).*\btype=ssh\b.*")
_START_INTERVAL = re.compile(r"--start-interval=\S+\s*")
_STANDARD_FRONTENDS = ("docker/dockerfile", "docker/dockerfile-upstream")
_STABLE_FRONTEND = re.compile(r"docker/dockerfile(?::1[.\d]{0,9}|:latest)?(?:@sha256:[0-9a-f]{64})?")
_LITERAL_IMAGE = re.compile(r"[\w\[][\w.:/@\[\]-]*", re.ASCII)
_TAG_OR_DIGEST = re.compile(r"(?::[\w.-]+)?(?:@\w+:\w+)?$")
_PLATFORM = re.compile(r"\w+(?:/\w+){0,2}", re.ASCII)
_REMOTE_SOURCE = re.compile(r"[\w+.-]+://|[\w.-]+@[\w.-]+:")
# No value of a variable turns these into a URL: a path with a directory, a heredoc, or a literal without a colon.
_LOCAL_SOURCE = re.compile(r"(?:[\w.*-]*/|<<).*|[^$:\\`]*", re.DOTALL)
_EXPANSION_BUDGET = 1 << 16
"""The total size that the ARG values before the first FROM may expand to."""


class ImageUse(NamedTuple):
    """An image that a build reads. `platform`, such as `linux/arm64`, is empty for the engine's own."""

    name: str
    platform: str = ""


@dataclass(frozen=True)
class ResolvedImage:
    """The reference to write for an image, and the environment variables that the image defines."""

    reference: str
    env: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class AdaptedDockerfile:
    """A Dockerfile that is ready to build.

    Attributes:
        text: The rewritten Dockerfile.
        declared: Names of the build arguments that it declares.
        images: Images that `FROM`, `COPY --from` and `RUN --mount` name, with overrides applied.
        stages: Names of its stages, in lowercase.
        triggers: Its `ONBUILD` instructions that a later stage runs, without the keyword.
        downloads: Remote `ADD` sources. The text copies source number N from directory `/N` of the downloads image.
    """

    text: str
    declared: frozenset[str] = frozenset()
    images: tuple[ImageUse, ...] = ()
    stages: frozenset[str] = frozenset()
    triggers: tuple[str, ...] = ()
    downloads: tuple[RemoteSource, ...] = ()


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


@dataclass(frozen=True)
class DockerfileOptions:
    """Settings and facts about the engine for rewriting a Dockerfile.

    Attributes:
        where: The Dockerfile's location, for errors.
        args: Build arguments.
        secrets: The mount ID, in letters and digits, of each secret that the build has, by the secret's name.
        base_images: Base image overrides; see `override_base_image`.
        frontends: Allowed frontend images besides Docker's own. A name without a tag allows every tag.
        preamble: Inserted at the start of each stage.
        platform: The engine's operating system and architecture, which define variables such as `TARGETARCH`.
        images: The images that have been resolved. Any other is written as it is named.
        downloads_image: The image that will hold the remote `ADD` sources.
        cache_scope: Letters and digits that keep the cached `RUN` steps apart from those of every other scope.
    """

    where: str
    args: Mapping[str, str] = field(default_factory=dict)
    secrets: Mapping[str, str] = field(default_factory=dict)
    base_images: Mapping[str, str] = field(default_factory=dict)
    frontends: Collection[str] = ()
    preamble: DockerfileStagePreamble | None = None
    platform: str = "linux/amd64"
    images: Mapping[ImageUse, ResolvedImage] = field(default_factory=dict)
    downloads_image: str = "downloads"
    cache_scope: str = ""


def adapt_dockerfile_for_engine(dockerfile: Dockerfile, options: DockerfileOptions) -> AdaptedDockerfile:
    """Rewrite a Dockerfile for the engine. Instructions keep their line numbers, unless one becomes several.

    Raises:
        BuildFailed: The Dockerfile is invalid or ambiguous, exceeds a limit, or uses a frontend that is not allowed
            or another application's image.
    """
    frontend = _select_frontend(options.args.get(FRONTEND_ARG) or dockerfile.frontend, options)
    is_custom = bool(frontend) and _repository(frontend) not in _STANDARD_FRONTENDS
    adapter = _Adapter(dockerfile, options)
    lines = [f"# syntax={frontend}"] if frontend else []
    lines += ["# escape=`"] if dockerfile.escape == "`" else []
    for command in dockerfile.commands:
        if not is_custom and not (command.cmd.isascii() and command.cmd.upper() in INSTRUCTIONS):
            raise BuildFailed(
                f"The Dockerfile has an unknown instruction: {command.cmd[:40]}",
                where=f"{options.where}:{command.start_line}",
                hint="Check its spelling, and the line continuation or heredoc before it.",
            )
        lines += [""] * (command.start_line - 1 - len(lines))
        lines += adapter.adapt(command).split("\n")
    return adapter.result("\n".join(lines) + "\n")


def list_trigger_images(trigger: str, stages: Collection[str]) -> list[str]:
    """Return the images that an `ONBUILD` instruction reads. The engine runs it as it is, so it can't be rewritten.

    Raises:
        ValueError: The instruction may fetch a URL, or engines may read it differently.
    """
    commands = parse_dockerfile(trigger) if "\n" not in trigger else ()
    if len(commands) != 1 or not commands[0].cmd.isascii():
        raise ValueError("it is not a single line")
    command, keyword = commands[0], commands[0].cmd.upper()
    if command.flags and re.search(r"[\\`]", trigger.partition(command.value[0] if command.value else "\n")[0]):
        raise ValueError("an option contains an escape character")
    if keyword == "ADD" and not all(map(_LOCAL_SOURCE.fullmatch, command.value[:-1])):
        raise ValueError("it adds a URL, or a variable that may hold one")
    names: list[str] = []

    def record(name: str) -> str:
        names.append(name)
        return name

    for flag in command.flags:
        _replace_image_in_flag(flag, stages, record)
    return names


def override_base_image(image: str, base_images: Mapping[str, str]) -> str:
    """Return the replacement of an image: by name and tag, or by name alone, in which case the tag is kept."""
    for name in dict.fromkeys((image, _short_name(image), _with_default_tag(_short_name(image)))):
        if name in base_images:
            return base_images[name]
    name, colon, tag = _short_name(image).partition(":")
    replacement = base_images.get(name)
    return f"{replacement}{colon}{tag}" if replacement else image


def _select_frontend(image: str, options: DockerfileOptions) -> str:
    """Return the frontend that the engine must fetch, or "" if its built-in one will do."""
    if not image or _STABLE_FRONTEND.fullmatch(_short_name(image)):
        return ""
    allowed = {*_STANDARD_FRONTENDS, *map(_short_name, options.frontends)}
    if _LITERAL_IMAGE.fullmatch(image) and not allowed.isdisjoint((_short_name(image), _repository(image))):
        return image
    raise BuildFailed(
        f"The Dockerfile frontend {image[:200]} is not allowed. A frontend can read every image on the engine.",
        where=f"{options.where}:1",
        hint="Use `# syntax=docker/dockerfile:1`, or add the frontend to builds.frontends if you trust it.",
    )


@dataclass
class _Stage:
    """A stage's `ONBUILD` instructions, the secrets that it declares with `ARG`, and its variables.

    The variables serve only to expand `ADD` sources.
    """

    env: dict[str, str]
    args: dict[str, str] = field(default_factory=dict)
    secrets: set[str] = field(default_factory=set)
    triggers: list[str] = field(default_factory=list)


class _Adapter:
    """Rewrites the instructions of one Dockerfile in order, tracking its arguments and stages."""

    def __init__(self, dockerfile: Dockerfile, options: DockerfileOptions) -> None:
        self._options, self._escape, self._where = options, dockerfile.escape, options.where
        system, _, architecture = options.platform.partition("/")
        values = {"OS": system, "ARCH": architecture, "PLATFORM": options.platform}
        self._global_args = {side + name: value for side in ("BUILD", "TARGET") for name, value in values.items()}
        # `--from` may also name a later stage.
        self._stage_names = frozenset(filter(None, map(_stage_name, dockerfile.commands)))
        self._stages: dict[str, _Stage] = {}
        self._stage: _Stage | None = None
        self._declared: set[str] = set()
        self._images: list[ImageUse] = []
        self._triggers: list[str] = []
        self._downloads: list[RemoteSource] = []

    def result(self, text: str) -> AdaptedDockerfile:
        images, triggers = tuple(dict.fromkeys(self._images)), tuple(dict.fromkeys(self._triggers))
        return AdaptedDockerfile(
            text, frozenset(self._declared), images, self._stage_names, triggers, tuple(self._downloads)
        )

    def adapt(self, command: Command) -> str:
        keyword, self._where = command.cmd.upper(), f"{self._options.where}:{command.start_line}"
        try:
            if keyword == "RUN" and _is_shell_heredoc(command):
                return self._run(command, ("/bin/sh", "-c", command.heredocs[0].content), as_json=True)
            text = self._rewrite(keyword, command)
            if any(line.rstrip().endswith(self._escape) for line in text.split("\n")):
                raise ValueError("it ends with the escape character")
            return text + format_heredocs(command, self._escape)
        except ExpansionTooLong:
            raise BuildFailed(
                f"The variables in {keyword} expand to a value that is too long.",
                where=self._where,
                hint=f"Keep their values under {MAX_WORD_LENGTH:,} characters.",
            ) from None
        except ValueError as error:
            raise BuildFailed(
                f"The {keyword} instruction is not supported: {error}.",
                where=self._where,
                hint="Rewrite the instruction without it.",
            ) from error

    def _rewrite(self, keyword: str, command: Command) -> str:
        line: str = command.original.partition("\n")[0].strip()
        match keyword:
            case "FROM":
                return self._start_stage(command)
            case "ADD":
                return self._add(command)
            case "RUN":
                return self._run(command, command.value, as_json=command.json)
            case "COPY":
                return format_instruction(keyword, self._flags(command), command.value, as_json=command.json)
            case "HEALTHCHECK":
                return _START_INTERVAL.sub("", line)
            case "ARG":
                self._declare(command.value)
            case "ENV" if self._stage:
                pairs = zip(command.value[::2], command.value[1::2], strict=False)
                self._stage.env |= {name: self._expand_in_stage(value) for name, value in pairs}
            case "ONBUILD" if self._stage:
                trigger = command.original.strip()[len(keyword) :].strip()
                for image in list_trigger_images(trigger, self._stage_names):
                    self._reject_built_image(image)
                self._stage.triggers.append(trigger)
        return line

    def _run(self, command: Command, words: Sequence[str], *, as_json: bool) -> str:
        """Return a `RUN` instruction with the secrets that it mounts or that its stage declares."""
        secrets, flags = self._options.secrets, []
        variables = {name: name for name in sorted(self._stage.secrets)} if self._stage else {}
        for flag in self._flags(command):
            if (mount := parse_secret_mount(flag)) is None:
                flags.append(flag)
                continue
            name, variable = mount["id"], mount.pop("env", "")
            if name not in secrets:
                # A stage that the target does not need may require a secret, so only the engine can refuse it.
                is_required = mount.get("required", "false").lower() not in ("false", "f", "0")
                flags += [_format_mount(mount)] if is_required else []
                continue
            if variable:
                variables[variable] = name
            if "target" in mount or not variable:
                target = mount.get("target", f"/run/secrets/{name}")
                flags.append(_format_mount(mount | {"id": secrets[name], "target": target, "required": "true"}))
        if not all(map(SHELL_VARIABLE.fullmatch, variables)):
            raise ValueError("the `env` option of a secret mount is not a variable name")
        exports = ""
        for variable, name in variables.items():
            # The command has only a checked name and a path. The value is never part of it.
            path = f"/run/secrets/.env-{variable}"
            flags.append(f"--mount=type=secret,id={secrets[name]},target={path},mode=0444,required=true")
            exports += f'export {variable}="$(cat {path})"; '
        if exports:
            words = ("/bin/sh", "-c", f'{exports}exec "$@"', "sh", *words) if as_json else (exports.strip(), *words)
        return format_instruction("RUN", flags, words, as_json=as_json)

    def _declare(self, words: tuple[str, ...]) -> None:
        for name, has_default, default in (word.partition("=") for word in words):
            self._declared.add(name)
            if self._stage and name in self._options.secrets and SHELL_VARIABLE.fullmatch(name):
                self._stage.secrets.add(name)
            values = self._stage.args if self._stage else self._global_args
            if name in self._options.args:
                values[name] = self._options.args[name]
            elif has_default:
                values[name] = self._expand_in_stage(default) if self._stage else self._expand_globally(default)
            elif name in self._global_args:
                values[name] = self._global_args[name]
        if not self._stage and sum(map(len, self._global_args.values())) > _EXPANSION_BUDGET:
            raise ExpansionTooLong

    def _start_stage(self, command: Command) -> str:
        name, *rest = command.value or ("",)
        name, platform = self._expand_globally(name), self._platform(command.flags)
        if not _LITERAL_IMAGE.fullmatch(name):
            raise BuildFailed(
                f"FROM expands to {name[:100]!r}, which is not an image name.",
                where=self._where,
                hint="Give each variable a value, and use only $NAME, ${NAME:-default} or ${NAME:+value}, unnested.",
            )
        parent = self._stages.get(name.lower())
        if parent:
            self._stage = _Stage(dict(parent.env), dict(parent.args), set(parent.secrets))
            self._triggers += parent.triggers
        else:
            image = self._use_image(name, platform)
            name, self._stage = image.reference, _Stage(dict(image.env))
        self._stages[_stage_name(command)] = self._stage
        text = format_instruction(
            "FROM", [f"--platform={platform}"] if platform else [], [name, *rest], as_json=False
        )
        if self._options.cache_scope:
            # A step's variables are part of its cache key. A Dockerfile can change a value, but not remove a name.
            text += f"\nARG IARNET_SCOPE_{self._options.cache_scope}=1"
        preamble = self._options.preamble
        return f"{text}\n{preamble.text(copy=not parent and name != 'scratch')}" if preamble else text

    def _platform(self, flags: tuple[str, ...]) -> str:
        """Return the platform that the options of `FROM` select, or "" for the engine's own."""
        if not flags:
            return ""
        option, _, value = flags[0].partition("=")
        platform = self._expand_globally(value) or self._options.platform
        if len(flags) > 1 or option != "--platform" or not _PLATFORM.fullmatch(platform):
            raise ValueError("its only valid option is --platform=OS/ARCHITECTURE")
        platform = (platform if "/" in platform or platform == "linux" else f"linux/{platform}").lower()
        return "" if platform in (self._options.platform, "linux") else platform

    def _add(self, command: Command) -> str:
        """Return an `ADD` for each run of local sources, and a `COPY` for each remote one."""
        flags, (*words, target) = self._flags(command), command.value or ("",)
        values = [self._expand_in_stage(word) for word in words]
        # The engine expands a local source itself. The prefix keeps it local even if the engine gets another value.
        paths = [word if _LOCAL_SOURCE.fullmatch(word) else f"./{word}" for word in words]
        if not any(map(_REMOTE_SOURCE.match, values)):
            return format_instruction("ADD", flags, [*paths, target], as_json=command.json)
        if command.heredocs:
            raise ValueError("it has both a heredoc and a URL")
        return "\n".join(
            self._copy_download(value, flags, target)
            if _REMOTE_SOURCE.match(value)
            else format_instruction("ADD", flags, [path, target], as_json=True)
            for value, path in zip(values, paths, strict=True)
        )

    def _copy_download(self, url: str, flags: Sequence[str], target: str) -> str:
        options = {name: value for name, _, value in (flag.partition("=") for flag in flags)}
        if "${" in url:
            raise ValueError("its URL has a variable other than $NAME, ${NAME:-default} or ${NAME:+value}")
        for name, value in options.items():
            is_default = name in ("--keep-git-dir", "--unpack") and value == "false"
            if not is_default and name not in ("--checksum", "--chown", "--chmod", "--exclude"):
                raise ValueError(f"it uses {name[:40]} with a URL")
        source = RemoteSource(url, self._expand_in_stage(options.get("--checksum", "")))
        if source not in self._downloads:
            self._downloads.append(source)
        path = f"/{self._downloads.index(source)}/{'' if source.is_git else '*'}"
        kept = [flag for flag in flags if flag.startswith(("--chown", "--chmod", "--exclude"))]
        return format_instruction(
            "COPY", [f"--from={self._options.downloads_image}", *kept], [path, target], as_json=True
        )

    def _flags(self, command: Command) -> list[str]:
        return [
            _replace_image_in_flag(flag, self._stage_names, lambda name: self._use_image(name).reference)
            for flag in command.flags
            if len(flag) > MAX_WORD_LENGTH or not _DROPPED_FLAG.fullmatch(flag)
        ]

    def _use_image(self, name: str, platform: str = "") -> ResolvedImage:
        if name == "scratch":
            return ResolvedImage(name)
        self._reject_built_image(name)
        use = ImageUse(override_base_image(name, self._options.base_images), platform)
        self._images.append(use)
        return self._options.images.get(use, ResolvedImage(use.name))

    def _reject_built_image(self, image: str) -> None:
        if is_locally_built(image):
            raise BuildFailed(
                f"The Dockerfile uses {image}, which was built for an application and is private to it.",
                where=self._where,
                hint="Use an image from a registry.",
            )

    def _expand_globally(self, word: str) -> str:
        return expand_word(word, self._global_args, self._escape)

    def _expand_in_stage(self, word: str) -> str:
        """Expand a word in the current stage. A value that is too long for a URL counts as empty."""
        try:
            return expand_word(word, ChainMap(self._stage.env, self._stage.args) if self._stage else {}, self._escape)
        except ExpansionTooLong:
            return ""


def _replace_image_in_flag(flag: str, stages: Collection[str], replace: Callable[[str], str]) -> str:
    """Apply `replace` to the image that a `--from` or `--mount` option names. Raises `ValueError`."""

    def resolve(name: str) -> str:
        if name and not _LITERAL_IMAGE.fullmatch(name):
            raise ValueError(f"{name[:100]!r} is neither a stage nor an image name")
        return name if name in ("", "scratch") or name.lower() in stages else replace(name)

    if len(flag) > MAX_WORD_LENGTH:
        raise ValueError("an option is too long")
    option, _, value = flag.partition("=")
    if option == "--from":
        return flag if value.isascii() and value.isdigit() else f"--from={resolve(value)}"
    if option != "--mount":
        return flag
    # As BuildKit parses it: CSV with case-insensitive keys.
    try:
        fields = [each.partition("=") for each in next(csv.reader([value], strict=True))]
    except csv.Error as error:
        raise ValueError("a mount is malformed") from error
    row = io.StringIO()
    csv.writer(row, lineterminator="").writerow(
        key + equals + (resolve(text) if key.strip().lower() == "from" else text) for key, equals, text in fields
    )
    return f"--mount={row.getvalue()}"


def _format_mount(options: Mapping[str, str]) -> str:
    row = io.StringIO()
    csv.writer(row, lineterminator="").writerow(f"{key}={value}" for key, value in options.items())
    return f"--mount={row.getvalue()}"


def _stage_name(command: Command) -> str:
    words = command.value
    is_named = command.cmd.upper() == "FROM" and len(words) == 3 and words[1].lower() == "as"
    return words[2].lower() if is_named else ""


def _is_shell_heredoc(command: Command) -> bool:
    """Return whether the instruction is nothing but one heredoc for the default shell."""
    is_alone = len(command.heredocs) == 1 and re.fullmatch(r"<<-?\s*[\"']?\w+[\"']?", " ".join(command.value))
    return bool(is_alone) and not command.heredocs[0].content.startswith("#!")


def _repository(image: str) -> str:
    return _TAG_OR_DIGEST.sub("", _short_name(image)[:MAX_WORD_LENGTH], count=1)


def _short_name(image: str) -> str:
    return image.removeprefix("docker.io/").removeprefix("library/")


def _with_default_tag(image: str) -> str:
    return image if ":" in image.rsplit("/", 1)[-1] or "@" in image else f"{image}:latest"
