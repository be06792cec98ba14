"""Real models for tests, which are downloaded once and kept in the user's cache directory."""

import asyncio
import fcntl
import os
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import docker

from iarnet.inference.hub import HubClient
from iarnet.secrets.encrypted_store import EncryptedSecretStore, MemoryCiphertextStore

SMOL = "HuggingFaceTB/SmolLM2-135M-Instruct"
OLLAMA_IMAGE = "ollama/ollama:0.24.0"
QUESTION = {"messages": [{"role": "user", "content": "What is the capital of France?"}], "temperature": 0}

_USER_CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
_CACHE = Path(os.environ.get("IARNET_CACHE") or _USER_CACHE / "iarnet") / "models"
_CONVERT = """
ollama serve >/dev/null 2>&1 &
until ollama list >/dev/null 2>&1; do sleep 0.2; done
echo 'FROM /model' >/tmp/Modelfile
ollama create model -f /tmp/Modelfile
cp "$(ollama show model --modelfile | sed -n 's/^FROM //p')" /output/partial
chmod 644 /output/partial
"""


def download_model(repository: str = SMOL) -> Path:
    """Return a directory with a model's safetensors and configuration. SmolLM2 has 272 MB."""
    directory = _CACHE / repository.rpartition("/")[2]
    _CACHE.mkdir(parents=True, exist_ok=True)
    with (_CACHE / "lock").open("w") as lock, ThreadPoolExecutor(1) as thread:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not directory.exists():
            thread.submit(asyncio.run, _download(repository, _CACHE / "partial" / directory.name)).result()
            (_CACHE / "partial" / directory.name).rename(directory)
    return directory


def convert_to_gguf(docker_url: str) -> Path:
    """Return SmolLM2 as a GGUF file, which Ollama has converted on an engine of this machine."""
    source, target = download_model(), _CACHE / "SmolLM2-135M-Instruct-F16.gguf"
    with (_CACHE / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not target.exists():
            (output := _CACHE / "partial").mkdir(exist_ok=True)
            engine = docker.DockerClient(base_url=docker_url, version="auto", timeout=300)
            mounts = [f"{source}:/model:ro", f"{output}:/output"]
            engine.containers.run(
                OLLAMA_IMAGE, ["-ec", _CONVERT], entrypoint="sh", volumes=mounts, network_mode="none", remove=True
            )
            engine.close()
            (output / "partial").rename(target)
    return target


async def _download(repository: str, directory: Path) -> None:
    secrets = EncryptedSecretStore(MemoryCiphertextStore(), os.urandom(32))
    hub = HubClient(secrets, os.environ.get("HF_ENDPOINT", "https://huggingface.co"), timeout_s=300)
    source, weights = await hub.resolve(repository)
    for file in weights.files:
        (path := directory / file.path).parent.mkdir(parents=True, exist_ok=True)
        with path.open("wb") as output:
            async for chunk in hub.read_file(source, file.path, 0):
                output.write(chunk)
