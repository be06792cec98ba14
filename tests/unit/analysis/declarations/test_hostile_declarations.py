"""Fuzzing of Kubernetes and PaaS files: any input yields an analysis or an error with a message."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.analysis.json_output import analysis_to_json
from iarnet.errors import IarnetError
from tests.support.hypothesis_settings import SEARCH_TIMEOUT_S, search_settings
from tests.unit.analysis.declarations import test_kubernetes, test_render_blueprint

CODE = {**test_kubernetes.API, "web.js": "require('http')"}
VALID_FILES = {
    "k8s/a.yaml": test_kubernetes.DEPLOYMENT,
    "k8s/b.yaml": test_kubernetes.CACHE + "---\n" + test_kubernetes.CONFIG_MAP_AND_SECRET,
    "base/kustomization.yaml": "resources: [a.yaml]\nimages: [{name: a, newTag: '1'}]\npatches: [{path: x}]\n",
    "chart/Chart.yaml": "name: orders\n",
    "chart/values.yaml": "image: {repository: acme/api}\nservice: {port: 80}\nresources: {limits: {cpu: 1}}\n",
    "render.yaml": test_render_blueprint.BLUEPRINT,
    "app.json": '{"env": {"A": "b", "C": {"generator": "secret"}}, "addons": ["heroku-redis"]}',
    "vercel.json": '{"env": {"A": "@b"}, "build": {"env": {"C": "d"}}}',
    ".devcontainer/devcontainer.json": '{"forwardPorts": [1, "a:2"], "postCreateCommand": "x"}',
}
FRAGMENTS = [
    "{",
    "}",
    "[",
    "]",
    ": ",
    "- ",
    "\n",
    "  ",
    "'",
    '"',
    "*a ",
    "&a ",
    "<<: *a",
    "null",
    "-1",
    "99999",
    "9" * 30,
    "~",
]
FRAGMENTS += [
    "---\n",
    "{{ x }}",
    "../",
    "/",
    "#",
    "!!int ",
    "ü",
    "\u2028",
    "\0",
    "name",
    "containers",
    "image",
    "80",
    "Gi",
    "[[[[",
]


def assert_analysis_or_error(files: dict[str, str]) -> None:
    message = "none"
    try:
        analysis_to_json(
            analyze(InMemorySourceTree({**CODE, **{path: text.encode() for path, text in files.items()}}))
        )
    except IarnetError as error:
        message = error.message
    assert message


@pytest.mark.search
@pytest.mark.timeout(SEARCH_TIMEOUT_S)
@search_settings(default=120, deep=30_000)
@given(
    chosen=st.sets(st.sampled_from(sorted(VALID_FILES)), min_size=1, max_size=3),
    damage=st.lists(
        st.tuples(st.integers(0, 2), st.integers(0, 1800), st.integers(0, 9), st.sampled_from(FRAGMENTS)), max_size=5
    ),
)
def test_damaged_declarations(chosen: set[str], damage: list[tuple[int, int, int, str]]) -> None:
    names = sorted(chosen)
    files = {name: VALID_FILES[name] for name in names}
    for target, offset, cut, part in damage:
        name = names[target % len(names)]
        offset %= len(files[name]) + 1
        files[name] = files[name][:offset] + part + files[name][offset + cut :]
    assert_analysis_or_error(files)


def test_terminates_on_many_documents_deep_nesting_and_alias_bombs() -> None:
    pod = "apiVersion: v1\nkind: Pod\nmetadata: {{name: p{}}}\nspec: {{containers: [{{image: redis}}]}}\n---\n"
    many = "".join(pod.format(number) for number in range(300))
    deep = "apiVersion: v1\nkind: Pod\nmetadata: " + "[" * 5_000
    bomb = "kind: Pod\napiVersion: v1\na: &a [x, x, x, x, x, x, x, x, x]\n"
    bomb += "".join(
        f"{new}: &{new} [{', '.join(['*' + old] * 9)}]\n" for old, new in zip("abcdefgh", "bcdefghi", strict=True)
    )
    for text in (many, deep, bomb, "kind: Pod\napiVersion: v1\n" + "- " * 5_000):
        for name in ("k8s/a.yaml", "render.yaml", "app.json", "kustomization.yaml"):
            assert_analysis_or_error({name: text})
        assert_analysis_or_error({"chart/Chart.yaml": "name: a\n", "chart/values.yaml": text})
