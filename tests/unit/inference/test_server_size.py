"""The choice of an engine and its resources, and the commands of the built-in engines."""

import subprocess
from collections.abc import Collection
from datetime import UTC, datetime
from pathlib import Path

import pytest

from iarnet.analysis.engine import analyze
from iarnet.analysis.in_memory_source_tree import InMemorySourceTree
from iarnet.data.resource_types.catalog import load_builtin_types
from iarnet.data.resource_types.templates import DECLARATION_FILE, render_declaration
from iarnet.errors import InsufficientCapacity, InvalidInput
from iarnet.inference.server_size import ServerSize, estimate_kv_cache_bytes, select_engines, size_server
from iarnet.models.component import Component
from iarnet.models.devices import Device
from iarnet.models.model_serving import ModelFile, ModelShape, ModelWeights
from iarnet.models.provider import ProviderHealth, ProviderInfo, ProviderState
from iarnet.models.resources import GIB, Capacity, Resources

TYPES = load_builtin_types()
LLAMA_8B = ModelShape(architecture="LlamaForCausalLM", layers=32, kv_heads=8, head_size=128, max_context_length=8192)


def describe_weights(*paths: str, gib: int = 16, shape: ModelShape = LLAMA_8B) -> ModelWeights:
    files = (ModelFile(path=path, size_bytes=gib * GIB // len(paths), checksum="0" * 64) for path in paths)
    return ModelWeights(files=tuple(files), shape=shape)


def describe_provider(id: str, memory_gib: int = 64, *gpu_gib: int, is_trusted: bool = True) -> ProviderState:
    total = Resources(
        cpu_millis=8000, memory_bytes=memory_gib * GIB, storage_bytes=100 * GIB, gpu_millis=1000 * len(gpu_gib)
    )
    devices = tuple(Device(id=f"gpu{n}", memory_bytes=size * GIB) for n, size in enumerate(gpu_gib))
    return ProviderState(
        info=ProviderInfo(id=id, name=id, type="memory", trusted_with_secrets=is_trusted),
        status="active",
        capacity=Capacity(total=total, used=Resources(), available=total, devices=devices),
        health=ProviderHealth(reachable=True),
        seen_at=datetime(2026, 1, 1, tzinfo=UTC),
    )


GGUF, TENSORS = describe_weights("m.gguf"), describe_weights("model.safetensors")
UNKNOWN = describe_weights("model.safetensors", shape=LLAMA_8B.model_copy(update={"architecture": "Own"}))


def size(
    weights: ModelWeights,
    *states: ProviderState,
    engine: str | None = None,
    cached: Collection[str] = (),
    **settings: object,
) -> ServerSize:
    return size_server(select_engines(TYPES, weights, engine, settings), weights, settings, states, cached)


def render(server: ServerSize) -> Component:
    declaration = render_declaration(TYPES[server.type], "main", server.settings)
    (component,) = analyze(InMemorySourceTree({DECLARATION_FILE: declaration})).components
    return component


def test_kv_cache_matches_the_example_of_its_source() -> None:
    """The paper gives 800 KB for a token of OPT-13B."""
    assert estimate_kv_cache_bytes(ModelShape(layers=40, kv_heads=40, head_size=128), 1) == 800 * 1024


def test_model_runs_on_the_cpu_unless_gpus_hold_it() -> None:
    server = size(GGUF, describe_provider("small", 64, 8))
    component = render(server)
    assert (server.type, component.image) == ("llama-cpp", "ghcr.io/ggml-org/llama.cpp:server-b9222")
    # Four requests of 4,096 tokens have a KV cache of 2 GiB.
    assert (component.resources.memory_bytes, component.resources.gpu_millis) == ((16 + 2 + 0.5) * GIB, 0)
    threads = next(each.value for each in component.env if each.name == "MODEL_THREADS")
    assert (component.resources.cpu_millis, threads) == (4000, "4")


@pytest.mark.parametrize(("gpu_gib", "count"), [((24,), 1), ((12, 12, 12), 2), ((12, 80), 2)])
def test_gpus_are_preferred_even_to_cached_weights(gpu_gib: tuple[int, ...], count: int) -> None:
    states = describe_provider("plain"), describe_provider("gpus", 16, *gpu_gib)
    server = size(GGUF, *states, cached={"plain"})
    component = render(server)
    assert (server.provider_id, component.resources.gpu_millis) == ("gpus", 1000 * count)
    assert component.image == "ghcr.io/ggml-org/llama.cpp:server-cuda-b9222"
    assert size(GGUF, *states, gpus=0).settings["variant"] == "server"


def test_cached_weights_attract_a_server_that_fits_there() -> None:
    states = describe_provider("large", 512), describe_provider("medium", 20), describe_provider("tiny", 4)
    for id in ("large", "medium"):
        server = size(GGUF, *states, cached={id})
        assert (server.provider_id, server.settings["storage"]) == (id, "0")
    assert size(GGUF, *states, cached={"tiny"}).provider_id != "tiny"


def test_model_that_fits_nowhere_is_refused_with_the_sizes() -> None:
    with pytest.raises(InsufficientCapacity) as raised:
        size(GGUF, describe_provider("small", 8), describe_provider("peer", is_trusted=False))
    for part in (
        "16GiB for its weights and 2GiB for its KV cache",
        "memory 18.5 GiB requested, 8.0 GiB free",
        "trust",
    ):
        assert part in raised.value.message
    with pytest.raises(InsufficientCapacity, match=r"storage 1\d\d\.\d GiB requested, 100\.0 GiB free"):
        size(describe_weights("model.safetensors", gib=40), describe_provider("full"))
    with pytest.raises(InsufficientCapacity, match="vllm can run it, but only on GPUs"):
        size(UNKNOWN, describe_provider("plain"))


def test_default_engine_reads_the_weights() -> None:
    state = describe_provider("gpus", 64, 80)
    assert [size(each, state).type for each in (GGUF, TENSORS, UNKNOWN)] == ["llama-cpp", "ollama", "vllm"]


@pytest.mark.parametrize(
    ("weights", "engine", "settings", "message"),
    [
        (TENSORS, "llama-cpp", {}, "llama-cpp does not read safetensors"),
        (UNKNOWN, "ollama", {}, "architecture Own only from a GGUF file"),
        (describe_weights("m-00001-of-00002.gguf", "m-00002-of-00002.gguf"), "ollama", {}, "several parts"),
        (TENSORS, "ollama", {"trust_remote_code": True}, "no setting 'trust_remote_code'"),
        (TENSORS, "postgres", {}, "no engine 'postgres'"),
        (TENSORS, "vllm", {"gpus": 0}, "needs a GPU"),
        (GGUF, None, {"context_length": 9000}, "at most 8192 tokens"),
        (GGUF, None, {"weights": "other.gguf"}, "follows from the model"),
    ],
)
def test_unsuitable_request_is_refused(
    weights: ModelWeights, engine: str | None, settings: dict[str, object], message: str
) -> None:
    with pytest.raises(InvalidInput, match=message):
        size_server(select_engines(TYPES, weights, engine, settings), weights, settings, [describe_provider("a")])


@pytest.mark.parametrize("trusts_code", [False, True])
def test_vllm_runs_code_only_if_allowed(tmp_path: Path, trusts_code: bool) -> None:
    """vLLM itself has never run. A program of its name prints the arguments."""
    (tmp_path / "vllm").write_text('#!/bin/sh\necho "$@"\n')
    (tmp_path / "vllm").chmod(0o755)
    component = render(size(UNKNOWN, describe_provider("gpus", 64, 16, 16), trust_remote_code=trusts_code))
    env = {each.name: each.value or "" for each in component.env} | {"PATH": f"{tmp_path}:/bin"}
    done = subprocess.run(component.command or (), env=env, capture_output=True, text=True, timeout=60, check=True)
    assert done.stdout.startswith("serve /data/weights/. --host 0.0.0.0 --port 8000 --served-model-name main ")
    assert "--max-model-len 4096 --max-num-seqs 16 --tensor-parallel-size 2" in done.stdout
    assert ("--trust-remote-code" in done.stdout) == trusts_code


@pytest.mark.parametrize("name", [name for name, each in TYPES.items() if each.engine])
def test_engine_is_private_and_documented(name: str) -> None:
    component = render(ServerSize(name, {}, ""))
    assert component.secret_names, "otherwise it could be placed on a node that is not trusted"
    assert all(port.publish == "no" for port in component.ports)
    text = (Path(__file__).parents[3] / "docs" / "resource-types.md").read_text()
    assert f"| `{name}` | `{component.image}` | " in text
    assert [setting for setting in TYPES[name].settings if f"`{setting}`" not in text] == []
