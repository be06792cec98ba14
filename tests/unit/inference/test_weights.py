"""Selection of a model's files, and reading of its dimensions."""

import json
import struct

import pytest

from iarnet.errors import InvalidInput
from iarnet.models.model_serving import ModelShape
from iarnet.models.model_weights import parse_shape, select_files

TENSORS = ["1_Pooling/config.json", "config.json", "model-00001-of-00002.safetensors", "tokenizer.model"]
OTHERS = ["README.md", "consolidated.safetensors", "pytorch_model.bin", "modeling.py", "onnx/a.json", "../a.json"]
SHARDS = ["Q8_0/m-Q8_0-00001-of-00002.gguf", "Q8_0/m-Q8_0-00002-of-00002.gguf"]
GGUFS = ["m-Q4_K_M.gguf", "m-F16.gguf", "m-BF16.gguf", "mmproj-F16.gguf", *SHARDS]


def encode_text(text: str) -> bytes:
    return struct.pack("<Q", len(text)) + text.encode()


def test_neither_pickles_nor_code_are_selected() -> None:
    assert select_files(TENSORS + OTHERS, "org/m") == TENSORS
    assert set(select_files(TENSORS + OTHERS, "org/m", with_code=True)) == {*TENSORS, "modeling.py"}


@pytest.mark.parametrize(
    ("variant", "selected"),
    [("", ["m-Q4_K_M.gguf"]), ("f16", ["m-F16.gguf"]), ("m-BF16.gguf", ["m-BF16.gguf"]), ("Q8_0", SHARDS)],
)
def test_gguf_is_selected_by_quantization_or_name(variant: str, selected: list[str]) -> None:
    assert select_files(GGUFS, "org/m", variant=variant) == selected


@pytest.mark.parametrize(
    ("paths", "variant", "message", "hint"),
    [
        (["config.json", "pytorch_model.bin"], "", "pickle format are never loaded", "these formats"),
        (["adapter_model.safetensors"], "", "no config.json", "adapter"),
        (GGUFS[1:], "", "several GGUF files", "m-BF16.gguf, m-F16.gguf"),
        (GGUFS, "Q2_K", "no GGUF file 'Q2_K'", "m-Q4_K_M.gguf"),
        (TENSORS, "Q4_0", "no GGUF file", "Omit"),
    ],
)
def test_unusable_files_are_refused(paths: list[str], variant: str, message: str, hint: str) -> None:
    with pytest.raises(InvalidInput, match=message) as raised:
        select_files(paths, "org/m", variant=variant)
    assert hint in raised.value.hint


def test_shape_is_read_from_a_configuration() -> None:
    text = {"num_hidden_layers": 30, "num_attention_heads": 9, "num_key_value_heads": 3, "hidden_size": 576}
    config = json.dumps({"architectures": ["Own"], "text_config": text | {"max_position_embeddings": 8192}})
    assert parse_shape(["config.json", "modules.json"], config.encode(), "org/m") == ModelShape(
        architecture="Own", layers=30, kv_heads=3, head_size=64, max_context_length=8192, is_embedding=True
    )


def test_shape_is_read_from_a_gguf_header_that_ends_in_the_vocabulary() -> None:
    numbers = {"block_count": 2, "attention.head_count": 8, "embedding_length": 512, "context_length": 1024}
    header = b"GGUF" + struct.pack("<IQQ", 3, 0, 7)
    header += encode_text("general.architecture") + struct.pack("<I", 8) + encode_text("own")
    header += b"".join(encode_text(f"own.{key}") + struct.pack("<II", 4, value) for key, value in numbers.items())
    header += encode_text("own.attention.head_count_kv") + struct.pack("<IIQii", 9, 5, 2, 0, 4)
    header += encode_text("tokenizer.ggml.tokens") + struct.pack("<IIQ", 9, 8, 2**60) + encode_text("a")
    expected = ModelShape(architecture="own", layers=2, kv_heads=4, head_size=64, max_context_length=1024)
    assert parse_shape(["m.gguf"], header, "org/m") == expected


@pytest.mark.parametrize(
    ("path", "header"),
    [("m.gguf", b"version https://git-lfs"), ("m.gguf", b"GGUF"), ("config.json", b"[]"), ("config.json", b"\xff")],
)
def test_malformed_header_is_refused(path: str, header: bytes) -> None:
    with pytest.raises(InvalidInput, match="is not a valid"):
        parse_shape([path], header, "org/m")
