"""Selection of a model's files, and reading of its dimensions. The node and the CLI share it."""

import json
import posixpath
import re
import struct
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from io import BytesIO
from typing import Any

from pydantic import ValidationError

from iarnet.errors import InvalidInput
from iarnet.models.model_serving import MAX_MODEL_FILES, MODEL_PATH_PATTERN, ModelShape
from iarnet.models.resource_type import format_setting

HEADER_BYTES = 1 << 20
"""How much of a file `parse_shape` needs. In a GGUF file, the dimensions precede the vocabulary."""

_CONFIG_FILE = "config.json"
# Neither pickles nor programs. Sentence Transformers keeps the configuration of each module in a directory.
_DATA_FILE = re.compile(r"[^/]+\.(json|txt|model|jinja|tiktoken)|\d+_\w+/(config\.json|model\.safetensors)")
_PICKLE_SUFFIXES = (".bin", ".pt", ".pth", ".ckpt", ".pkl")
_SHARD_SUFFIX = re.compile(r"-\d{5}-of-\d{5}(?=\.gguf$)")
_DEFAULT_QUANTIZATION = "Q4_K_M"
_GGUF_SCALARS = dict(zip((0, 1, 2, 3, 4, 5, 6, 7, 10, 11, 12), "BbHhIif?Qqd", strict=True))
_GGUF_STRING, _GGUF_ARRAY = 8, 9


def allows_code(settings: Mapping[str, object]) -> bool:
    """Return whether a server's settings let its engine run the Python files of a model."""
    return format_setting(settings.get("trust_remote_code")) == "true"


def select_files(paths: Collection[str], source: str, *, variant: str = "", with_code: bool = False) -> list[str]:
    """Return the paths that an engine needs, sorted: one GGUF model, or else safetensors and their configuration.

    Args:
        paths: All files of a repository or a directory.
        source: Its name, for errors.
        variant: The name or the quantization of a GGUF file.
        with_code: Include the Python files.

    Raises:
        InvalidInput: There are no such files, or the GGUF file is ambiguous.
    """
    paths = sorted(path for path in paths if re.fullmatch(MODEL_PATH_PATTERN, path))
    tensors = [path for path in paths if path.endswith(".safetensors") and "/" not in path]
    # A multimodal projector is not a model.
    ggufs = [path for path in paths if path.endswith(".gguf") and "mmproj" not in path.lower()]
    if variant or (ggufs and not (tensors and _CONFIG_FILE in paths)):
        return _select_gguf(ggufs, source, variant)
    if not tensors:
        has_pickles = any(path.endswith(_PICKLE_SUFFIXES) for path in paths)
        reason = " Weights in PyTorch's pickle format are never loaded, because they can run code." * has_pickles
        hint = "Use a version of the model in one of these formats."
        raise InvalidInput(f"{source} has no GGUF or safetensors file.{reason}", where=source, hint=hint)
    if _CONFIG_FILE not in paths:
        hint = "Use a complete model, not an adapter or a single file."
        raise InvalidInput(f"{source} has no {_CONFIG_FILE}.", where=source, hint=hint)
    # Some repositories have the same weights a second time, as `consolidated.safetensors`.
    tensors = [path for path in tensors if path.startswith("model")] or tensors
    code = [path for path in paths if with_code and path.endswith(".py") and "/" not in path]
    selected = sorted({*tensors, *filter(_DATA_FILE.fullmatch, paths), *code})
    if len(selected) > MAX_MODEL_FILES:
        hint = "Put the model into a directory of its own."
        raise InvalidInput(f"{source} has more than {MAX_MODEL_FILES} files.", where=source, hint=hint)
    return selected


def find_shape_file(selected: Sequence[str]) -> str:
    """Return the one of the selected files that has the model's dimensions."""
    return _CONFIG_FILE if _CONFIG_FILE in selected else selected[0]


def parse_shape(selected: Sequence[str], header: bytes, source: str) -> ModelShape:
    """Parse the first `HEADER_BYTES` of the result of `find_shape_file`. Raises `InvalidInput`."""
    path = find_shape_file(selected)
    try:
        if path == _CONFIG_FILE:
            return _parse_config(json.loads(header), is_embedding="modules.json" in selected)
        return _parse_gguf(header)
    except (ValueError, TypeError, AttributeError, LookupError, RecursionError, ValidationError):
        kind = "model configuration" if path == _CONFIG_FILE else "GGUF file"
        hint = "Check that it is complete, and not a pointer of Git LFS."
        raise InvalidInput(f"{path} of {source} is not a valid {kind}.", where=source, hint=hint) from None


def _select_gguf(paths: Sequence[str], source: str, variant: str) -> list[str]:
    models: dict[str, list[str]] = {}
    for path in paths:
        models.setdefault(_SHARD_SUFFIX.sub("", path), []).append(path)
    wanted = _SHARD_SUFFIX.sub("", variant) or _DEFAULT_QUANTIZATION
    quantization = re.compile(rf"(^|[-._/]){re.escape(wanted)}\.gguf$", re.IGNORECASE)
    found = [name for name in models if wanted in (name, posixpath.basename(name))]
    found = found or [name for name in models if quantization.search(name) or (len(models) == 1 and not variant)]
    if len(found) == 1:
        return models[found[0]]
    problem = f"no GGUF file {variant!r}" if variant and not found else "several GGUF files"
    choices = ", ".join((found or list(models))[:30])
    hint = f"Name one of these: {choices}." if choices else "Omit the part after the colon."
    raise InvalidInput(f"{source} has {problem}.", where=source, hint=hint)


def _parse_config(config: Mapping[str, Any], *, is_embedding: bool) -> ModelShape:
    text = config.get("text_config") or config

    def get(*keys: str) -> int:
        return next((text[key] for key in keys if isinstance(text.get(key), int)), 0)

    heads = get("num_attention_heads", "n_head")
    return ModelShape(
        architecture=(config.get("architectures") or [""])[0],
        layers=get("num_hidden_layers", "n_layer"),
        kv_heads=get("num_key_value_heads") or heads,
        head_size=get("head_dim") or (heads and get("hidden_size", "n_embd") // heads),
        max_context_length=get("max_position_embeddings", "n_positions"),
        is_embedding=is_embedding,
    )


def _parse_gguf(header: bytes) -> ModelShape:
    """Read the keys of https://github.com/ggml-org/ggml/blob/master/docs/gguf.md, versions 2 and 3."""
    if not header.startswith(b"GGUF"):
        raise ValueError("the magic number is missing")
    values = dict(_read_gguf_metadata(BytesIO(header[16:])))
    architecture = values["general.architecture"]

    def get(key: str) -> int:
        value = values.get(f"{architecture}.{key}", 0)
        return int(max(value, default=0) if isinstance(value, list) else value)

    heads = get("attention.head_count")
    return ModelShape(
        architecture=architecture,
        layers=get("block_count"),
        kv_heads=get("attention.head_count_kv") or heads,
        head_size=get("attention.key_length") or (heads and get("embedding_length") // heads),
        max_context_length=get("context_length"),
        is_embedding=get("pooling_type") > 0,
    )


def _read_gguf_metadata(stream: BytesIO) -> Iterator[tuple[str, Any]]:
    """Yield keys and values until the metadata or the stream ends."""

    def read_scalar(code: str) -> Any:
        return struct.unpack(f"<{code}", stream.read(struct.calcsize(f"<{code}")))[0]

    def read_value(kind: int) -> Any:
        if kind == _GGUF_STRING:
            return stream.read(min(read_scalar("Q"), HEADER_BYTES)).decode(errors="replace")
        if kind == _GGUF_ARRAY:
            item_kind = read_scalar("I")
            return [read_value(item_kind) for _ in range(read_scalar("Q"))]
        return read_scalar(_GGUF_SCALARS[kind])

    with suppress(struct.error):
        for _ in range(read_scalar("Q")):
            yield read_value(_GGUF_STRING), read_value(read_scalar("I"))
