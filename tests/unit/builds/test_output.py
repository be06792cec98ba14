from base64 import b64encode

from iarnet.builds.build_log import LINES_KEPT, Output
from iarnet.rpc.buildkit_pb2 import Log, Status, Step


def heard(*messages: dict[str, object]) -> tuple[Output, list[str]]:
    lines: list[str] = []
    output = Output(lines.append, redact=lambda text: text.replace("sesame", "***"))
    for message in messages:
        output.hear(message)
    return output, lines


def test_lines_are_put_together() -> None:
    output, lines = heard(
        {"stream": "Step 1/2 : FROM a\n"}, {"stream": "one"}, {"stream": " two\nth"}, {"stream": "ree"}
    )
    assert lines == ["Step 1/2 : FROM a", "one two"]
    assert output.end() == ("Step 1/2 : FROM a", "one two", "three")
    assert output.instruction == "FROM"


def test_lines_are_plain() -> None:
    raw = "\x1b[1;31mred\x1b[0m \x1b]0;title\x07sesame\x08\r\n10%\r 50%\r100%\n\n  \n"
    assert heard({"stream": raw})[1] == ["red ***", "100%"]


def test_a_line_without_end_is_cut() -> None:
    output, lines = heard({"stream": "x" * 10_000})
    assert [len(line) for line in lines] == [4000]
    assert output.end() == (lines[0],)


def test_progress_of_pulls_is_left_out() -> None:
    assert heard(
        {"status": "Pulling", "id": "ab"}, {"status": "Downloading", "id": "ab", "progressDetail": {"current": 1}}
    )[1] == ["ab: Pulling"]


def traced(**status: object) -> dict[str, object]:
    return {"id": "moby.buildkit.trace", "aux": b64encode(Status(**status).SerializeToString()).decode()}  # type: ignore[arg-type]


def test_steps_that_run_at_once_are_told_apart() -> None:
    first = Step(digest="a", name="[web 1/2] FROM docker.io/library/node:22@sha256:" + "0" * 64, started=b"")
    second = Step(digest="b", name="[api 2/2] RUN make", started=b"")
    output, lines = heard(
        traced(vertexes=[Step(digest="c", name="[internal] load metadata", started=b""), Step(digest="a"), first]),
        traced(vertexes=[second], logs=[Log(vertex="b", msg=b"one\n"), Log(vertex="a", msg=b"sesame")]),
        traced(vertexes=[first], logs=[Log(vertex="b", msg=b"two\n")]),
        traced(vertexes=[Step(digest="b", name=second.name, started=b"", error="exit code: 2")]),
        {"error": "failed to solve with frontend dockerfile.v0: failed to solve: exit code: 2"},
    )
    node = "[web 1/2] FROM docker.io/library/node:22"
    assert lines == [node, second.name, "one", "[web 1/2]", "***", "[api 2/2]", "two"]
    assert (output.step, output.instruction, output.error) == (second.name, "RUN", "exit code: 2")


def test_what_an_earlier_build_has_done_is_told_apart() -> None:
    step = Step(digest="a", name="[2/2] RUN make", started=b"", cached=True)
    assert heard(traced(vertexes=[step]))[1] == ["[2/2] RUN make (cached)"]


def test_a_base_image_that_is_not_found_is_what_from_asked_for() -> None:
    missing = Step(digest="a", name="[internal] load metadata for example/none:1", started=b"", error="not found")
    output, lines = heard(traced(vertexes=[missing]))
    assert (output.instruction, lines) == ("FROM", [])


def test_an_error_comes_last_and_only_the_end_is_kept() -> None:
    output, lines = heard(
        *({"stream": f"{n}\n"} for n in range(100)), {"error": "sesame broke"}, {"aux": {"ID": "x"}}
    )
    assert len(lines) == 100
    assert len(output.end()) == LINES_KEPT
    assert output.end()[-1] == "*** broke"
    assert output.error == "*** broke"


def test_the_step_that_failed_is_named_and_none_that_broke_off_with_it() -> None:
    broken = Step(digest="a", name="[pages 2/2] RUN npm ci", started=b"", error="exit code: 1")
    beside = Step(digest="b", name="[build 2/2] RUN make", started=b"", error="the process is already dead")
    output, _ = heard(traced(vertexes=[broken, beside]), {"error": "failed to solve: exit code: 1"})
    assert output.step == broken.name
