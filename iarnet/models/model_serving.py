"""The weights of an AI model, and the input of the workflow that serves it (decision 0330)."""

import hashlib
from typing import Annotated, Self

from pydantic import Field, StringConstraints, model_validator

from iarnet.models.base import AppName, Value, WorkflowRequest
from iarnet.models.resource_type import WeightsFormat

SERVE_WORKFLOW = "ServeModel"
MAX_MODEL_FILES = 1000
MODEL_PATH_PATTERN = r"^([\w+=@,][\w.+=@,-]*/){0,4}[\w+=@,][\w.+=@,-]*$"

_Dimension = Annotated[int, Field(ge=0, le=2**24)]


class ModelFile(Value):
    """A file of a model. `checksum` is its SHA-256 or, with 40 digits, its object ID in Git."""

    path: Annotated[str, StringConstraints(pattern=MODEL_PATH_PATTERN, max_length=200)] = Field(
        examples=["model.safetensors"]
    )
    size_bytes: int = Field(ge=0, le=2**48)
    checksum: str = Field(pattern=r"^([0-9a-f]{40}|[0-9a-f]{64})$", examples=["0" * 64])


class ModelShape(Value):
    """The dimensions of a model, from `config.json` or a GGUF header. Zero means unknown."""

    # A counted repetition of `\w` would compile to a copy of Unicode's letters for each character.
    architecture: str = Field(default="", pattern=r"^[\w.-]*$", max_length=100, examples=["LlamaForCausalLM"])
    layers: _Dimension = 0
    kv_heads: _Dimension = 0
    head_size: _Dimension = 0
    max_context_length: _Dimension = 0
    is_embedding: bool = False


class ModelWeights(Value):
    """The files that an engine needs in order to run a model."""

    files: tuple[ModelFile, ...] = Field(min_length=1, max_length=MAX_MODEL_FILES)
    shape: ModelShape = ModelShape()

    @model_validator(mode="after")
    def _check_files(self) -> Self:
        if not any(file.path.endswith((".gguf", ".safetensors")) for file in self.files):
            raise ValueError("files must include a GGUF or a safetensors file")
        return self

    @property
    def format(self) -> WeightsFormat:
        """The format of the weights."""
        return "gguf" if any(file.path.endswith(".gguf") for file in self.files) else "safetensors"

    @property
    def size_bytes(self) -> int:
        """The size of all files."""
        return sum(file.size_bytes for file in self.files)

    @property
    def digest(self) -> str:
        """A hexadecimal SHA-256 that is equal for equal files."""
        lines = sorted(f"{file.path} {file.checksum}\n" for file in self.files)
        return hashlib.sha256("".join(lines).encode()).hexdigest()


class HubSource(Value):
    """A commit of a repository on Hugging Face. `token_secret` is the stored name of an access token."""

    repository: str = Field(pattern=r"^\w[\w.-]*/\w[\w.-]*$", max_length=193)
    commit: str = Field(pattern=r"^[0-9a-f]{40}$")
    token_secret: str = ""


class ServeRequest(WorkflowRequest):
    """Input of `ServeModel`, for a stored resource. Without `hub`, a client uploads the files."""

    app: AppName
    files: tuple[ModelFile, ...] = Field(min_length=1, max_length=MAX_MODEL_FILES)
    hub: HubSource | None = None
