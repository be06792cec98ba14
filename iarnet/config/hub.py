"""Settings of the hub from which models are downloaded."""

from pydantic import Field

from iarnet.models.base import Value


class HubSettings(Value):
    """The Hugging Face Hub, or a mirror of it."""

    endpoint: str = Field(
        default="https://huggingface.co",
        pattern=r"^https?://[^\s@?#]+$",
        description="URL of the hub from which `iarnet models serve` downloads",
    )
    timeout_s: float = Field(default=60.0, gt=0, description="seconds of silence after which a download is resumed")
    offline: bool = Field(default=False, description="never contact the hub")
