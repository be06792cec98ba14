"""A researcher trains on colleagues' GPUs. The run is preempted and loses its host, but delivers its model."""

import hashlib
import os
import re
from pathlib import Path

import pytest

from tests.support.data.backups import require_restic
from tests.support.node.cluster import ClusterNode, create_cluster, start_network
from tests.support.node.harness import until
from tests.support.providers.devices import configure_gpus
from tests.support.providers.docker_engine import IMAGE

pytestmark = pytest.mark.timeout(1800)

MODEL_MIB = 128  # more than the 100 MiB to which a task's outputs were once limited
WITHIN_S = 300
# Each step depends on the dataset and on all steps before it. Training ends on the third attempt.
TRAIN = f"""
import hashlib, json, os, signal, sys, time
from pathlib import Path

from tqdm import tqdm

checkpoint = Path(os.environ["IARNET_CHECKPOINT_DIR"], "state.json")
corpus = Path("/data/corpus.bin").read_bytes()
step, weights = json.loads(checkpoint.read_text()) if checkpoint.exists() else (0, "")
print(f"starting at step {{step}}")
signal.signal(signal.SIGTERM, lambda *_: sys.exit(f"interrupted at step {{step}}"))
for _ in tqdm(range(5 if os.environ["IARNET_TASK_ATTEMPT"] == "3" else 100_000)):
    time.sleep(1)
    step, weights = step + 1, hashlib.sha256(weights.encode() + corpus).hexdigest()
    checkpoint.with_suffix(".new").write_text(json.dumps([step, weights]))
    checkpoint.with_suffix(".new").replace(checkpoint)
    print(f"step {{step}}")
results = Path(os.environ["IARNET_OUTPUT_DIR"])
(results / "steps").write_text(str(step))
block = hashlib.shake_128(weights.encode()).digest(2**20 - 4)
with open(results / "model.bin", "wb") as model:
    for number in range({MODEL_MIB}):
        model.write(number.to_bytes(4, "big") + block)
"""


def test_training_run_survives_a_preemption_and_the_loss_of_its_host(tmp_path: Path, docker_url: str) -> None:
    require_restic()
    project, data, results = (tmp_path / name for name in ("project", "data", "results"))
    for directory in (project, data):
        directory.mkdir()
    (project / "requirements.txt").write_text("tqdm\n")
    (project / "train.py").write_text(TRAIN)
    (data / "corpus.bin").write_bytes(corpus := os.urandom(2**20))
    with create_cluster(tmp_path / "nodes") as cluster:
        laptop = cluster.add_node(None, docker_url)
        peers = [cluster.add_node_with_engine(**configure_gpus(tmp_path / f"dev{n}", 1)) for n in range(2)]
        start_network(laptop, *peers)
        until(lambda: laptop.ok("providers", "gpus").out.count("A100") == 2, "both GPUs are known", WITHIN_S)
        laptop.ok("volumes", "create", "corpus", "--provider", "local-docker")
        laptop.ok("volumes", "cp", str(data / "corpus.bin"), "corpus:")
        laptop.ok("backups", "targets", "create", "nas", str(tmp_path / "nas"))

        options = ("--detach", "--gpus=1", "--retries=3", "--timeout=0", "-v", "corpus:/data:ro", "--keep-outputs")
        saving = ("--checkpoint-target=nas", "--checkpoint-interval=5s")
        id = laptop.ok("run", *options, *saving, str(project), "python", "train.py").out.strip()
        wait_for_steps(laptop, id, attempt=1)
        urgent = ("run", "--gpus=1", "--priority=10", "--provider=local-docker", IMAGE, "sleep", "3")
        find_host(laptop, id, peers).ok(*urgent)
        wait_for_steps(laptop, id, attempt=2)
        until(lambda: has_copy(laptop, id, attempt=2), "a checkpoint is in the target", WITHIN_S)
        find_host(laptop, id, peers).kill_host()
        laptop.ok("tasks", "wait", id, timeout_s=3 * WITHIN_S)
        laptop.ok("tasks", "download", id, f"--output={results}")
        log = laptop.ok("tasks", "logs", id)

    first, after_preemption, after_loss = map(int, re.findall(r"starting at step (\d+)", log.out))
    interrupted = max(map(int, re.findall(r"interrupted at step (\d+)", log.err)))
    assert first == 0 < interrupted - 1 <= after_preemption <= after_loss
    assert int((results / "steps").read_text()) == after_loss + 5
    with (results / "model.bin").open("rb") as model:
        assert hashlib.file_digest(model, "sha256").hexdigest() == compute_model_digest(corpus, after_loss + 5)


def wait_for_steps(node: ClusterNode, task_id: str, *, attempt: int) -> None:
    """Wait until an attempt has reported three steps."""

    def count_steps() -> int:
        task = node.api("GET", f"/api/v1/tasks/{task_id}?wait_s=1").json()
        assert not task["finished_at"], f"{task['error']}\n{node.cli('tasks', 'logs', task_id)}\n{node.tail()}"
        lines = node.api("GET", f"/api/v1/tasks/{task_id}/logs").json()["lines"]
        return sum(line["attempt"] == attempt and line["text"].startswith("step ") for line in lines)

    until(lambda: count_steps() >= 3, f"attempt {attempt} trains", WITHIN_S)


def find_host(node: ClusterNode, task_id: str, peers: list[ClusterNode]) -> ClusterNode:
    provider = node.ok("--json", "tasks", "show", task_id).json["attempts"][-1]["provider_id"]
    return next(peer for peer in peers if peer.name == provider)


def has_copy(node: ClusterNode, task_id: str, *, attempt: int) -> bool:
    copies = node.api("GET", f"/api/v1/tasks/{task_id}?wait_s=1").json()["own_volume"]["checkpoints"]
    return any(copy["attempt"] == attempt for copy in copies)


def compute_model_digest(corpus: bytes, steps: int) -> str:
    """Return the checksum of the model that an uninterrupted run produces."""
    weights, digest = "", hashlib.sha256()
    for _ in range(steps):
        weights = hashlib.sha256(weights.encode() + corpus).hexdigest()
    block = hashlib.shake_128(weights.encode()).digest(2**20 - 4)
    for number in range(MODEL_MIB):
        digest.update(number.to_bytes(4, "big") + block)
    return digest.hexdigest()
