"""Masking of overlapping, long and very many values."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from iarnet.secrets import redaction
from iarnet.secrets.redaction import PatternIndex, Redactor, list_patterns


def build_redactor(*values: str) -> Redactor:
    index = PatternIndex()
    for value in values:
        index.add(list_patterns(value))
    return Redactor(lambda: [index])


@pytest.mark.parametrize("limit", [0, 100], ids=["table", "automaton"])
@given(values=st.lists(st.text("aé", min_size=6, max_size=9), max_size=4), data=st.data())
def test_exactly_the_characters_of_all_matches_are_masked(limit: int, values: list[str], data: st.DataObject) -> None:
    text = "".join(data.draw(st.lists(st.sampled_from([*values, "a", "é", " "]), max_size=12)))
    hidden = {
        n + k for each in values for n in range(len(text)) if text.startswith(each, n) for k in range(len(each))
    }
    expected = "".join(char if n not in hidden else "" if n - 1 in hidden else "***" for n, char in enumerate(text))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(redaction, "_MAX_AUTOMATON_PREFIXES", limit)
        assert build_redactor(*values)(text) == expected


async def test_overlaps_with_added_values_are_merged() -> None:
    redact = await build_redactor("API_KEY=C").extend(["CANARY-stored-value"])
    assert redact("set API_KEY=CANARY-stored-value.") == "set ***."


async def test_added_value_within_a_longer_one_does_not_unmask_its_end() -> None:
    url = "postgres://app:hunter22@db/TAILSECRET"
    redact = await build_redactor(url).extend(["hunter22"])
    assert redact(f"connecting to {url} failed") == "connecting to *** failed"


@pytest.mark.parametrize("length", [63, 64, 65, 128, 129, 5000])
def test_long_value_is_masked_once(length: int) -> None:
    value = "".join(map(str, range(2000)))[:length]
    assert build_redactor(value)(f"<{value}>") == "<***>"


def test_text_that_is_made_to_be_slow_is_masked_instead_of_searched() -> None:
    redact = build_redactor("sesame", *("a" * length + "b" for length in range(6, 60)))
    assert redact("a" * 10_000 + " and sesame").lstrip("a") == "***"
