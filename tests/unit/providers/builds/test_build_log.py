from base64 import b64encode

from iarnet.providers.builds.build_log import LOG_TAIL_LINES, BuildLog
from iarnet.rpc.buildkit_pb2 import Log, Status, Step


def render(*messages: dict[str, object]) -> tuple[BuildLog, list[str]]:
    lines: list[str] = []
    output = BuildLog(lines.append, redact=lambda text: text.replace("sesame", "***"))
    for message in messages:
        output.add_message(message)
    return output, lines


def test_joins_partial_lines() -> None:
    output, lines = render(
        {"stream": "Step 1/2 : FROM a\n"}, {"stream": "one"}, {"stream": " two\nth"}, {"stream": "ree"}
    )
    assert lines == ["Step 1/2 : FROM a", "one two"]
    assert output.finish() == ("Step 1/2 : FROM a", "one two", "three")
    assert output.instruction == "FROM"


def test_strips_control_sequences_and_redacts() -> None:
    raw = "\x1b[1;31mred\x1b[0m \x1b]0;title\x07sesame\x08\r\n10%\r 50%\r100%\n\n  \n"
    assert render({"stream": raw})[1] == ["red ***", "100%"]


def test_redacts_a_secret_that_a_control_sequence_interrupts() -> None:
    # `grep --color` highlights a part of a word in this way.
    _, lines = render({"stream": "TOKEN=\x1b[1;31mses\x1b[0mame\n"})
    assert lines == ["TOKEN=***"]


def test_truncates_unterminated_line() -> None:
    output, lines = render({"stream": "x" * 10_000})
    assert [len(line) for line in lines] == [4000]
    assert output.finish() == (lines[0],)


def test_omits_pull_progress() -> None:
    assert render(
        {"status": "Pulling", "id": "ab"}, {"status": "Downloading", "id": "ab", "progressDetail": {"current": 1}}
    )[1] == ["ab: Pulling"]


def trace_message(**status: object) -> dict[str, object]:
    return {"id": "moby.buildkit.trace", "aux": b64encode(Status(**status).SerializeToString()).decode()}  # type: ignore[arg-type]


def test_labels_output_of_concurrent_steps() -> None:
    first = Step(digest="a", name="[web 1/2] FROM docker.io/library/node:22@sha256:" + "0" * 64, started=b"")
    second = Step(digest="b", name="[api 2/2] RUN make", started=b"")
    output, lines = render(
        trace_message(
            vertexes=[Step(digest="c", name="[internal] load metadata", started=b""), Step(digest="a"), first]
        ),
        trace_message(vertexes=[second], logs=[Log(vertex="b", msg=b"one\n"), Log(vertex="a", msg=b"sesame")]),
        trace_message(vertexes=[first], logs=[Log(vertex="b", msg=b"two\n")]),
        trace_message(vertexes=[Step(digest="b", name=second.name, started=b"", error="exit code: 2")]),
        {"error": "failed to solve with frontend dockerfile.v0: failed to solve: exit code: 2"},
    )
    node = "[web 1/2] FROM docker.io/library/node:22"
    assert lines == [node, second.name, "one", "[web 1/2]", "***", "[api 2/2]", "two"]
    assert (output.step, output.instruction, output.error) == (second.name, "RUN", "exit code: 2")


def test_marks_cached_steps() -> None:
    step = Step(digest="a", name="[2/2] RUN make", started=b"", cached=True)
    assert render(trace_message(vertexes=[step]))[1] == ["[2/2] RUN make (cached)"]


def test_attributes_missing_base_image_to_from() -> None:
    missing = Step(digest="a", name="[internal] load metadata for example/none:1", started=b"", error="not found")
    output, lines = render(trace_message(vertexes=[missing]))
    assert (output.instruction, lines) == ("FROM", [])


def test_keeps_log_tail_with_error_last() -> None:
    output, lines = render(
        *({"stream": f"{n}\n"} for n in range(100)), {"error": "sesame broke"}, {"aux": {"ID": "x"}}
    )
    assert len(lines) == 100
    assert len(output.finish()) == LOG_TAIL_LINES
    assert output.finish()[-1] == "*** broke"
    assert output.error == "*** broke"


def test_reports_failed_step_not_cancelled_ones() -> None:
    broken = Step(digest="a", name="[pages 2/2] RUN npm ci", started=b"", error="exit code: 1")
    concurrent = Step(digest="b", name="[build 2/2] RUN make", started=b"", error="the process is already dead")
    output, _ = render(trace_message(vertexes=[broken, concurrent]), {"error": "failed to solve: exit code: 1"})
    assert output.step == broken.name


def test_shows_steps_with_padded_numbers() -> None:
    names = ["[ 1/10] FROM a", "[build  2/10] WORKDIR /app", "[ 3/10] RUN make"]
    steps = [Step(digest=name, name=name, started=b"") for name in names]
    output, lines = render(trace_message(vertexes=steps))
    assert lines == names
    assert (output.step, output.instruction) == ("[ 3/10] RUN make", "RUN")
