import time
import tracemalloc
from contextlib import suppress

import pytest

from iarnet.builds.dockerfile_compat import DockerfileStagePreamble, adapt_dockerfile_for_engine, override_base_image
from iarnet.errors import BuildFailed


def adapted_text(source: str, preamble: DockerfileStagePreamble | None = None, **base_images: str) -> str:
    return adapt_dockerfile_for_engine(
        source, where="Dockerfile", args={}, base_images=base_images, preamble=preamble
    ).text


@pytest.mark.parametrize("source", ["", "# nothing\n", "RUN x\n", 'FROM a\nRUN ["x\n\x00'])
def test_rejects_invalid_dockerfile(source: str) -> None:
    if source.startswith("FROM"):
        assert adapted_text(source)
        return
    with pytest.raises(BuildFailed) as error:
        adapted_text(source)
    assert error.value.where.startswith("Dockerfile")


def test_leaves_compatible_dockerfile_unchanged() -> None:
    source = (
        "# escape=`\nARG A=1\nFROM a:1 AS one\nRUN echo `\n  # comment\n  two\n\nFROM one\nCOPY --from=one /a /b\n"
    )
    assert adapted_text(source, b="c") == source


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
    source = f"FROM --platform=$BUILDPLATFORM a AS b\n{line}\n"
    assert adapted_text(source) == source


def test_heredoc_keeps_its_mounts() -> None:
    source = "FROM a\nRUN --mount=type=cache,target=/x <<EOF\nmake\nEOF\n"
    assert 'RUN --mount=type=cache,target=/x ["/bin/sh", "-c", "make\\n"]' in adapted_text(source)


def test_overrides_mounted_images() -> None:
    source = (
        "FROM a AS one\nRUN --mount=from=one,target=/x --mount=type=bind,from=tools,target=/y \\\n"
        "  --mount=from=0,target=/z x\n"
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
    adapted = adapt_dockerfile_for_engine(source, where="Dockerfile", args={"EMPTY": ""}, base_images={})
    assert adapted.bases == (image,)
    assert adapted.text.splitlines()[1:] == [f"FROM --platform=$BUILDPLATFORM {image} AS one", "", "RUN x"]


@pytest.mark.parametrize("reference", ["$UNSET", "${A:-${B}}", "${A#x}", "a\\b", '--platform="x y" ${A:-a}'])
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


def test_drops_default_syntax_directive() -> None:
    rest = "# escape=`\n\n# comment\nFROM a\n"
    assert adapted_text(f"# syntax=docker/dockerfile:1.7\n{rest}") == f"# escape=`\n\n{rest.split('`', 1)[1][1:]}"
    for other in ("docker/dockerfile:1-labs", "example/other:1"):
        assert adapted_text(f"# syntax={other}\n{rest}") == f"# syntax={other}\n{rest}"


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
    adapted = adapt_dockerfile_for_engine(
        "ARG V=3 W\nARG IMAGE=python:${V}\nFROM $IMAGE AS one\nARG X=1\nFROM one AS two\nFROM scratch\n"
        "FROM ${NONE:-node}:20\nCOPY --from=tools /a /b\nCOPY --from=0 /a /b\nCOPY --from=TWO /a /b\n",
        where="Dockerfile",
        args={"V": "4"},
        base_images={"python:4": "mine", "tools": "other", "one": "never"},
    )
    assert adapted.bases == ("mine", "node:20")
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
