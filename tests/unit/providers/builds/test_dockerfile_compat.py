import time
import tracemalloc
from contextlib import suppress
from typing import Any

import pytest

from iarnet.errors import BuildFailed
from iarnet.providers.builds.dockerfile_compat import (
    AdaptedDockerfile,
    DockerfileOptions,
    DockerfileStagePreamble,
    ImageUse,
    ResolvedImage,
    adapt_dockerfile_for_engine,
    list_trigger_images,
    override_base_image,
)
from iarnet.providers.builds.dockerfile_syntax import read_dockerfile
from iarnet.sources.base import RemoteSource


def adapt(source: str, **options: Any) -> AdaptedDockerfile:
    return adapt_dockerfile_for_engine(
        read_dockerfile(source, "Dockerfile"), DockerfileOptions("Dockerfile", **options)
    )


def adapted_text(source: str, preamble: DockerfileStagePreamble | None = None, **base_images: str) -> str:
    return adapt(source, base_images=base_images, preamble=preamble).text


@pytest.mark.parametrize("source", ["", "# nothing\n", "RUN x\n", 'FROM a\nRUN ["x\n\x00'])
def test_rejects_invalid_dockerfile(source: str) -> None:
    with pytest.raises(BuildFailed) as error:
        adapted_text(source)
    assert error.value.where.startswith("Dockerfile")


def test_writes_one_instruction_per_line() -> None:
    source = (
        "# escape=`\nARG A=1\nFROM a:1 AS one\nRUN echo `\n  # comment\n  two\n\nFROM one\nCOPY --from=one /a /b\n"
    )
    assert adapted_text(source, b="c") == source.replace("`\n  # comment\n  two", "  two\n\n")


@pytest.mark.parametrize(
    ("source", "expected"),
    [
        ("RUN --mount=type=secret,id=a --mount=type=tmpfs,target=/t x", "RUN --mount=type=tmpfs,target=/t x"),
        ("COPY --link a b", "COPY a b"),
        ("COPY --chown=1:1 --link=true a b", "COPY --chown=1:1 a b"),
        ("RUN tool --link x", "RUN tool --link x"),
        ("HEALTHCHECK --start-interval=1s --interval=5s CMD x", "HEALTHCHECK --interval=5s CMD x"),
        ("RUN <<EOF\necho a\necho \"b\"\nEOF", 'RUN ["/bin/sh", "-c", "echo a\\necho \\"b\\"\\n"]'),
        ("RUN <<'EOF'\necho $a\nEOF", 'RUN ["/bin/sh", "-c", "echo $a\\n"]'),
    ],
)  # fmt: skip
def test_rewrites_unsupported_syntax(source: str, expected: str) -> None:
    assert adapted_text(f"FROM a\n{source}\n").rstrip("\n") == f"FROM a\n{expected}"


@pytest.mark.parametrize(
    "line",
    [
        "RUN --mount=type=cache,target=/x --mount=type=bind,source=a,target=a make",
        "RUN --mount=type=secret,id=a,required=true x",
        "COPY --chmod=755 a b",
    ],
)
def test_keeps_supported_flags(line: str) -> None:
    source = f"FROM --platform=linux/arm64 a AS b\n{line}\n"
    assert adapted_text(source) == source


def test_heredoc_keeps_its_mounts() -> None:
    source = "FROM a\nRUN --mount=type=cache,target=/x <<EOF\nmake\nEOF\n"
    assert 'RUN --mount=type=cache,target=/x ["/bin/sh", "-c", "make\\n"]' in adapted_text(source)


def test_overrides_mounted_images() -> None:
    source = (
        "FROM a AS one\nRUN --mount=from=one,target=/x --mount=type=bind,from=tools,target=/y"
        " --mount=from=0,target=/z x\n"
    )
    assert adapted_text(source, tools="mine", one="never", a="a") == source.replace("from=tools", "from=mine")
    with pytest.raises(BuildFailed, match="is private to it"):
        adapted_text(source.replace("from=tools", "from=iarnet/shop:0123456789abcdef"))


@pytest.mark.parametrize(
    "line",
    [
        "RUN --mount=type=bind,FROM={},target=/x true",
        'RUN --mount=type=bind,"from={}",target=/x true',
        r"RUN --mount=type=bind,\"from={}\",target=/x true",
        "ONBUILD RUN --mount=from={},target=/x true",
        "ONBUILD COPY --from={} / /x",
    ],
)
def test_rejects_application_image_in_any_syntax(line: str) -> None:
    with pytest.raises(BuildFailed, match="is private to it"):
        adapted_text(f"FROM a\n{line.format('iarnet/shop:0123456789abcdef')}\n")


@pytest.mark.parametrize(
    ("reference", "image"),
    [
        ("${EMPTY:-b}", "b"),
        ("b${EMPTY-c}", "b"),
        ("${UNSET:-b:$SET}", "b:1"),
        ("b${SET:+-slim}${EMPTY:+x}${UNSET+x}", "b-slim"),
        ('"b:$SET"', "b:1"),
        ("b:$TARGETARCH", "b:amd64"),
    ],
)
def test_from_is_written_as_the_image_that_was_checked(reference: str, image: str) -> None:
    source = f'ARG EMPTY=a SET=1 UNSET\nFROM --platform="$BUILDPLATFORM" \\\n {reference} AS one\nRUN x\n'
    adapted = adapt(source, args={"EMPTY": ""})
    assert adapted.images == (ImageUse(image),)
    assert adapted.text.splitlines()[1:] == [f"FROM {image} AS one", "", "RUN x"]


@pytest.mark.parametrize("reference", ["$UNSET", "${A:-${B}}", "${A#x}", "a\\\\b", '--platform="x y" ${A:-a}'])
def test_rejects_from_that_the_engine_could_read_differently(reference: str) -> None:
    with pytest.raises(BuildFailed, match="FROM") as error:
        adapted_text(f"FROM {reference}\n")
    assert error.value.where == "Dockerfile:1"


def test_rejects_oversized_option() -> None:
    lines = "\\\n".join(["x" * 5_000] * 4)
    with pytest.raises(BuildFailed, match="too long"):
        adapted_text(f"FROM a\nRUN --mount=target={lines} true\n")


def test_rejects_oversized_dockerfile() -> None:
    with pytest.raises(BuildFailed, match="longer than 100,000 characters"):
        adapted_text("FROM a\n" + "# x\n" * 30_000)


@pytest.mark.parametrize(
    "frontend", ["docker/dockerfile:1.7", "docker.io/docker/dockerfile", f"docker/dockerfile:1@sha256:{'0' * 64}"]
)
def test_drops_default_syntax_directive(frontend: str) -> None:
    source = f"# syntax={frontend}\n# escape=`\n\n# comment\nFROM a\n"
    assert adapted_text(source) == "# escape=`\n\n\n\nFROM a\n"


@pytest.mark.parametrize("frontend", ["docker/dockerfile:1-labs", "example/any:2", "example/pinned:1"])
def test_keeps_allowed_frontend(frontend: str) -> None:
    source = f"# syntax={frontend}\nFROM a\n"
    assert adapt(source, frontends=("example/any", "example/pinned:1")).text == source


@pytest.mark.parametrize(
    ("header", "args"),
    [
        ("# syntax=example/pinned:2", {}),
        ("\ufeff  #SYNTAX = example/other", {}),
        ("# syntax=docker/dockerfile:1/other", {}),
        ("# syntax=docker/dockerfile:1 other", {}),
        ("", {"BUILDKIT_SYNTAX": "example/other"}),
    ],
)
def test_rejects_other_frontends(header: str, args: dict[str, str]) -> None:
    with pytest.raises(BuildFailed, match="frontend") as error:
        adapt(f"{header}\nFROM a\n", args=args, frontends=("example/pinned:1",))
    assert "builds.frontends" in error.value.hint


@pytest.mark.parametrize(
    "source",
    [
        "#!/bin/sh\n# syntax=hidden\nFROM a",
        "// syntax=hidden\nFROM a",
        "FROM a\n# comment\fADD http://hidden/ /x",
        "FROM a\n# comment\u2028ADD http://hidden/ /x",
        "FROM a\n\0\nADD http://hidden/ /x",
        "FROM a\nADD x \\\\\nRUN http://hidden/ /x",
        "FROM a\nRUN true <<CMD\nADD http://hidden/ /x\nCMD",
        'FROM a\nRUN true <<"#"\nADD http://hidden/ /x\n#',
        "FROM a\nRUN true <<EOF\nADD http://hidden/ /x\nRUN true \\\n\n# comment\nEOF",
        'FROM a\nADD [\f"a/","http://hidden/","/x"]',
        "FROM a\nCOPY -- --from=hidden /a /b",
        "ARG A=hidden\nFROM a\nCOPY --from=$A /a /b",
        "FROM a\nONBUILD ADD http://hidden/ /x",
    ],
)
def test_engine_gets_no_instruction_that_was_not_checked(source: str) -> None:
    with suppress(BuildFailed):
        assert "hidden" not in adapted_text(source)


@pytest.mark.parametrize("instruction", ["COPY <<EOF /x", "RUN python3 <<EOF"])
def test_keeps_other_heredocs(instruction: str) -> None:
    source = f"FROM a\n{instruction}\n# comment\nfrom a import \\\n  b\nEOF\nCMD x\n"
    assert adapted_text(source) == source


@pytest.mark.parametrize(
    "lines",
    [
        "ADD https://example.org/v1/a.tgz /x/",
        'ADD ["https://example.org/v1/a.tgz", "/x/"]',
        "ADD ht't'p\\s://example.org/v1/a.tgz /x/",
        "ARG SITE\nADD $SITE/v${IMAGE_VERSION}/a.tgz /x/",
        'ARG GIVEN=b\nENV URL="https://example.org/v1/$GIVEN.tgz"\nFROM one\nADD ${URL} /x/',
    ],
)
def test_remote_source_becomes_a_copy_of_the_download(lines: str) -> None:
    adapted = adapt(
        f"ARG SITE=https://example.org\nFROM a AS one\n{lines}\n",
        args={"GIVEN": "a"},
        images={ImageUse("a"): ResolvedImage("a", {"IMAGE_VERSION": "1"})},
    )
    assert adapted.downloads == (RemoteSource("https://example.org/v1/a.tgz"),)
    assert adapted.text.splitlines()[-1] == 'COPY --from=downloads ["/0/*", "/x/"]'


def test_splits_local_and_remote_sources() -> None:
    adapted = adapt("FROM a\nADD --chown=1 --link a.tgz https://example.org/b.git#v1 $UNKNOWN /x/\n")
    assert adapted.text.splitlines()[1:] == [
        'ADD --chown=1 ["a.tgz", "/x/"]',
        'COPY --from=downloads --chown=1 ["/0/", "/x/"]',
        'ADD --chown=1 ["./$UNKNOWN", "/x/"]',
    ]


def test_lists_images_of_triggers() -> None:
    assert list_trigger_images("ADD . lib/$NAME /app/", ()) == []
    assert list_trigger_images('COPY --from="tools:1" /a /b', ()) == ["tools:1"]
    assert list_trigger_images("RUN --mount=from=Build,target=/a --mount=from=b,target=/b x", {"build"}) == ["b"]


@pytest.mark.parametrize(
    "trigger",
    ["ADD http://a/ /x", "add $URL /x", 'ADD ["git@a:b.git", "/x"]', "RUN x\nADD a b", "COPY --from=$A a b"],
)
def test_rejects_trigger_that_may_fetch_anything(trigger: str) -> None:
    with pytest.raises(ValueError, match=r"URL|single line|neither a stage"):
        list_trigger_images(trigger, ())


def test_preserves_line_numbers() -> None:
    result = adapted_text('FROM a\nRUN <<EOF\nx\ny\nEOF\nCMD ["z"]\n')
    assert result.splitlines()[5] == 'CMD ["z"]'


@pytest.mark.parametrize(
    ("image", "expected"),
    [
        ("python:3.11", "mirror/python:3.11"),
        ("docker.io/library/python:3.11", "mirror/python:3.11"),
        ("python", "mirror/python"),
        ("node:20", "exact/node:20"),
        ("node:18", "node:18"),
        ("redis", "exact/redis:7"),
        ("registry:5000/python:3", "registry:5000/python:3"),
    ],
)
def test_overrides_base_images(image: str, expected: str) -> None:
    base_images = {"python": "mirror/python", "node:20": "exact/node:20", "redis:latest": "exact/redis:7"}
    assert override_base_image(image, base_images) == expected


def test_bases_and_arguments() -> None:
    adapted = adapt(
        "ARG V=3 W\nARG IMAGE=python:${V}\nFROM $IMAGE AS one\nARG X=1\nFROM one AS two\nFROM scratch\n"
        "FROM ${NONE:-node}:20\nCOPY --from=tools /a /b\nCOPY --from=0 /a /b\nCOPY --from=TWO /a /b\n",
        args={"V": "4"},
        base_images={"python:4": "mine", "tools": "other", "one": "never"},
    )
    assert [image.name for image in adapted.images] == ["mine", "node:20", "other"]
    assert adapted.declared == {"V", "W", "IMAGE", "X"}
    assert "COPY --from=other /a /b\nCOPY --from=0 /a /b\nCOPY --from=TWO /a /b" in adapted.text


def test_adds_preamble_to_each_stage() -> None:
    preamble = DockerfileStagePreamble("ca.pem", "/ca.pem", ("A", "B"))
    assert adapted_text("FROM a AS b\nRUN x\nFROM b\nFROM scratch\n", preamble) == (
        "FROM a AS b\nCOPY ca.pem /ca.pem\nARG A=/ca.pem\nARG B=/ca.pem\nRUN x\n"
        "FROM b\nARG A=/ca.pem\nARG B=/ca.pem\nFROM scratch\nARG A=/ca.pem\nARG B=/ca.pem\n"
    )


@pytest.mark.parametrize(
    "source",
    [
        "ARG a0=xxxxxxxxxx\n" + "".join(f"ARG a{n}={f'$a{n - 1}' * 10}\n" for n in range(1, 8)) + "FROM $a7\n",
        f"ARG a={'x' * 4000}\nFROM {'$a' * 30_000}\n",
        f"ARG a={'x' * 4000}\n" + "".join(f"ARG a{n}=$a\n" for n in range(4_000)) + "FROM b\n",
        f"ARG a={'x' * 5000}\nFROM b\n",
    ],
)
def test_limits_argument_expansion(source: str) -> None:
    tracemalloc.start()
    try:
        with pytest.raises(BuildFailed, match="too long") as error:
            adapted_text(source)
        assert tracemalloc.get_traced_memory()[1] < 32 << 20
    finally:
        tracemalloc.stop()
    assert error.value.where.startswith("Dockerfile:")


@pytest.mark.parametrize("source", ["RUN a" + "--mount=" * 8000, "FROM " + "${a:-" * 12_000])
def test_hostile_lines_are_fast(source: str) -> None:
    before = time.process_time()
    with suppress(BuildFailed):
        adapted_text(f"FROM a\n{source}\n")
    # The parser alone takes 1 to 2 s.
    assert time.process_time() - before < 4
