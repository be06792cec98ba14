"""The choice of an engine, its resources and its provider for a model (decision 0331)."""

import math
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass

from iarnet.analysis.component_names import did_you_mean
from iarnet.data.resource_types.templates import resolve_settings
from iarnet.errors import InsufficientCapacity, InvalidInput
from iarnet.models.devices import GPU, WHOLE_DEVICE_MILLIS
from iarnet.models.model_serving import ModelShape, ModelWeights
from iarnet.models.placement import PlacementDemand
from iarnet.models.provider import ProviderState
from iarnet.models.quantity import format_size, parse_milli_units, parse_size
from iarnet.models.resource_type import RESOURCE_COMPONENT, EngineTemplate, ResourceType
from iarnet.models.resources import GIB, MIB, Resources
from iarnet.scheduling.placement.devices import DeviceAllocator
from iarnet.scheduling.placement.filters import find_provider_rejection
from iarnet.scheduling.placement.provider_ranks import rank_providers

# That of Llama 3.1 8B.
_DEFAULT_KV_BYTES_PER_TOKEN = 128 << 10
# The share of a GPU's memory that vLLM uses by default, and an allowance for the runtime and for activations.
_USABLE_GPU_SHARE, _GPU_OVERHEAD_BYTES = 0.9, GIB
_MAX_LOADING_BYTES = 8 * GIB
_MAX_DEFAULT_CORES = 8
_MAX_LISTED_REASONS = 5


@dataclass(frozen=True)
class ServerSize:
    """An engine with all its settings, and a provider on which it fits."""

    type: str
    settings: Mapping[str, bool | int | str]
    provider_id: str

    @property
    def demand(self) -> PlacementDemand:
        """The demand of its instance. Like one with secrets, it must run on a trusted node."""
        resources = Resources(
            cpu_millis=parse_milli_units(str(self.settings["cpu"])),
            memory_bytes=parse_size(str(self.settings["memory"])),
            storage_bytes=parse_size(str(self.settings["storage"])),
            gpu_millis=int(self.settings["gpus"]) * WHOLE_DEVICE_MILLIS,
        )
        return PlacementDemand(
            component=RESOURCE_COMPONENT, resources=resources, needs_volumes=True, needs_secrets=True
        )


def estimate_kv_cache_bytes(shape: ModelShape, tokens: int) -> int:
    """Return the size of the KV cache: 2 × layers × KV heads × head size × 2 bytes for each token.

    A key and a value are kept in 16 bits for each layer and head (Kwon et al., "Efficient Memory Management for Large
    Language Model Serving with PagedAttention", arXiv:2309.06180, section 3). Sliding windows need less.
    """
    return tokens * (2 * shape.layers * shape.kv_heads * shape.head_size * 2 or _DEFAULT_KV_BYTES_PER_TOKEN)


def select_engines(
    types: Mapping[str, ResourceType], weights: ModelWeights, name: str | None, settings: Collection[str]
) -> list[ResourceType]:
    """Return the engine `name`, or else all that read the weights and have these settings, the preferred first.

    Raises:
        InvalidInput: There is none.
    """
    engines = {each.name: each for each in types.values() if each.engine}
    if name and name not in engines:
        raise InvalidInput(f"There is no engine {name[:60]!r}.", where="engine", hint=did_you_mean(name, engines))
    problems = {key: _describe_mismatch(each, weights, settings) for key, each in engines.items()}
    suitable = [key for key, problem in problems.items() if not problem]
    if selected := [engines[key] for key in suitable if name in (None, key)]:
        return selected
    message = "; ".join(f"{key} {problem}" for key, problem in problems.items() if name in (None, key))
    hint = f"Use --engine {suitable[0]}." if suitable else "See `iarnet resources types ENGINE` for its settings."
    raise InvalidInput(f"The model cannot be served: {message}.", where="engine", hint=hint)


def size_server(
    engines: Sequence[ResourceType],
    weights: ModelWeights,
    settings: Mapping[str, object],
    states: Sequence[ProviderState],
    cached: Collection[str] = (),
) -> ServerSize:
    """Return the best server that fits: with GPUs, then beside cached weights, then with the earliest engine.

    Args:
        engines: The result of `select_engines`.
        weights: The model.
        settings: The user's settings, which replace the estimates.
        states: The providers that may be used.
        cached: The IDs of those that have a volume for these weights.

    Raises:
        InvalidInput: A setting is invalid.
        InsufficientCapacity: It fits nowhere. The message has the sizes.
    """
    by_id = {state.info.id: state for state in states}
    sizes = [
        size
        for engine in engines
        for state in states
        for size in _list_sizes(engine, weights, settings, state, is_cached=state.info.id in cached)
    ]
    rejections = [find_provider_rejection([size.demand], by_id[size.provider_id]) for size in sizes]
    if fitting := [size for size, rejection in zip(sizes, rejections, strict=True) if not rejection]:
        best = min(fitting, key=lambda size: (not size.settings["gpus"], size.provider_id not in cached))
        equal = [by_id[each.provider_id] for each in fitting if each.settings == best.settings]
        provider_id = rank_providers([best.demand], equal, preferred=[cached]).eligible[0]
        return ServerSize(best.type, best.settings, provider_id)
    # A provider's last size for the preferred engine is the one that asks for least.
    reasons = {
        r.provider_id: r.reason for s, r in zip(sizes, rejections, strict=True) if r and s.type == sizes[0].type
    }
    listed = "; ".join(f"{id}: {reason}" for id, reason in list(reasons.items())[:_MAX_LISTED_REASONS])
    hint = "Use a smaller model or quantization, lower `--set context_length` or `parallel`, or add a provider."
    if states and not sizes:
        listed = (
            f"Of the engines, {engines[0].name} can run it, but only on GPUs, and none with enough memory are free"
        )
        hint = "Use a GGUF version of the model, which runs on a CPU. In a cluster, request GPUs with `--set gpus=N`."
    cache_bytes = _estimate_cache_bytes(weights, _resolve_model_settings(engines[0], weights, settings))
    raise InsufficientCapacity(
        f"The model fits on no provider. It needs {format_size(weights.size_bytes)}B for its weights and "
        f"{format_size(cache_bytes)}B for its KV cache. {listed or 'No provider is available'}.",
        where="source",
        hint=hint,
    )


def _describe_mismatch(resource_type: ResourceType, weights: ModelWeights, settings: Collection[str]) -> str:
    engine, architecture = _get_engine(resource_type), weights.shape.architecture
    if weights.format not in engine.formats:
        return f"does not read {weights.format} files"
    if weights.format == "gguf" and len(weights.files) > 1 and not engine.reads_shards:
        return "does not read a GGUF file in several parts"
    if weights.format == "safetensors" and engine.architectures and architecture not in engine.architectures:
        return f"reads the architecture {architecture or 'of this model'} only from a GGUF file, if at all"
    return next((f"has no setting {key[:60]!r}" for key in settings if key not in resource_type.settings), "")


def _list_sizes(
    resource_type: ResourceType,
    weights: ModelWeights,
    given: Mapping[str, object],
    state: ProviderState,
    *,
    is_cached: bool,
) -> Iterator[ServerSize]:
    """Yield the sizes to try on a provider: with GPUs, then without."""
    engine, base = _get_engine(resource_type), _resolve_model_settings(resource_type, weights, given)
    model_bytes = weights.size_bytes + _estimate_cache_bytes(weights, base)
    if "gpus" in given:
        counts = [int(base["gpus"])]
    else:
        counts = [count] if (count := _count_gpus(state, model_bytes)) else []
        counts += [] if engine.requires_gpu else [0]
    if engine.requires_gpu and 0 in counts:
        raise InvalidInput(f"{resource_type.name} needs a GPU.", where="settings.gpus", hint="Use another engine.")
    for gpus in counts:
        # With GPUs, the weights only pass through the machine's memory.
        held_bytes = min(weights.size_bytes, _MAX_LOADING_BYTES) if gpus else model_bytes
        cores = min(math.ceil(weights.size_bytes / GIB), state.capacity.total.cpu_millis // 2000, _MAX_DEFAULT_CORES)
        estimates = {
            "gpus": gpus,
            "cpu": str(1 if gpus else max(1, cores)),
            "memory": _round_up(held_bytes + parse_size(engine.memory_overhead)),
            "storage": "0" if is_cached else _round_up(weights.size_bytes * engine.storage_factor * 11 // 10),
        }
        settings = {**base, **estimates, **(engine.gpu_settings if gpus else {}), **given}
        yield ServerSize(resource_type.name, resolve_settings(resource_type, settings), state.info.id)


def _resolve_model_settings(
    resource_type: ResourceType, weights: ModelWeights, given: Mapping[str, object]
) -> dict[str, bool | int | str]:
    if "weights" in given:
        hint = "Name the file after the model, as in ORG/NAME:FILE."
        raise InvalidInput("The setting weights follows from the model.", where="settings.weights", hint=hint)
    entry = min(file.path for file in weights.files) if weights.format == "gguf" else "."
    settings = resolve_settings(resource_type, {"weights": entry, "embedding": weights.shape.is_embedding, **given})
    if 0 < (limit := weights.shape.max_context_length) < int(settings["context_length"]):
        if "context_length" in given:
            message = f"The context of this model has at most {limit} tokens."
            raise InvalidInput(message, where="settings.context_length", hint="Lower the setting.")
        settings["context_length"] = limit
    return settings


def _estimate_cache_bytes(weights: ModelWeights, settings: Mapping[str, bool | int | str]) -> int:
    return estimate_kv_cache_bytes(weights.shape, int(settings["context_length"]) * int(settings["parallel"]))


def _count_gpus(state: ProviderState, model_bytes: int) -> int:
    """Return how many of a provider's free GPUs hold a model, whichever of them are granted, or 0 if none do."""
    allocator = DeviceAllocator(state.capacity.devices, state.granted)
    gpus = (device for device in state.capacity.devices if device.kind == GPU)
    free = [each.memory_bytes for each in gpus if allocator.get_free_millis(each) == WHOLE_DEVICE_MILLIS]
    usable_bytes = min(free, default=0) * _USABLE_GPU_SHARE - _GPU_OVERHEAD_BYTES
    # Tensor parallelism divides the attention heads among the GPUs.
    return next((n for n in (1, 2, 4, 8, 16) if n <= len(free) and n * usable_bytes >= model_bytes), 0)


def _round_up(size_bytes: int) -> str:
    return f"{math.ceil(size_bytes / (64 * MIB)) * 64}Mi"


def _get_engine(resource_type: ResourceType) -> EngineTemplate:
    assert resource_type.engine, "only engines are sized"
    return resource_type.engine
