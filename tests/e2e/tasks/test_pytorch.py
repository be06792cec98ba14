"""Real PyTorch on the CPU of two hosts. Its installation from conda-forge is a directory that both hosts offer."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from iarnet.models.provider import LOCAL_PROVIDER_ID
from iarnet.providers.docker.gateway_container import DEFAULT_BASE_IMAGE
from tests.conftest import skip_missing
from tests.e2e.tasks.test_gangs import count_active_engines, wait_for_success
from tests.support.node.cluster import create_cluster, start_network
from tests.support.node.harness import until
from tests.support.node.tasks import IMAGE, MIB, read_output, submit, upload

# Two ranks with two data loaders each fill both cores.
pytestmark = [pytest.mark.release, pytest.mark.alone]


_MACHINE = Path(__file__).parents[3] / "tools" / "setup" / "machine.py"
# The ranks begin with different weights and see different samples. A batch has 80 MiB, and passes from a worker
# through /dev/shm, whose default size in Docker is 64 MiB.
_TRAIN = b"""
import json
import torch
from torch import distributed, nn
from torch.utils.data import DataLoader, Dataset, DistributedSampler, get_worker_info

class Samples(Dataset):
    def __len__(self):
        return 32
    def __getitem__(self, index):
        x = torch.randn(2, generator=torch.Generator().manual_seed(index))
        return x, x @ torch.tensor([2.0, -3.0]), get_worker_info().id, torch.zeros(20 * 2**20, dtype=torch.uint8)

distributed.init_process_group("gloo")
torch.manual_seed(distributed.get_rank())
model = nn.parallel.DistributedDataParallel(nn.Linear(2, 1, bias=False))
optimizer, workers = torch.optim.SGD(model.parameters(), lr=0.1), set()
loader = DataLoader(Samples(), batch_size=4, sampler=DistributedSampler(Samples()), num_workers=2, prefetch_factor=1)
for x, y, worker, _ in loader:
    workers.update(worker.tolist())
    for _ in range(20):
        optimizer.zero_grad()
        nn.functional.mse_loss(model(x).squeeze(1), y).backward()
        optimizer.step()
weights = model.module.weight[0].tolist()
result = {"size": distributed.get_world_size(), "workers": sorted(workers), "weights": weights}
print("result", json.dumps(result), flush=True)
distributed.destroy_process_group()
"""


@pytest.fixture(scope="module")
def programs() -> Path:
    done = subprocess.run([sys.executable, _MACHINE, "pytorch-cpu"], capture_output=True, text=True, check=False)
    if "micromamba is not installed" in done.stderr:
        skip_missing("micromamba")
    assert done.returncode == 0, done.stderr
    return Path(done.stdout.splitlines()[-1])


def test_torchrun_without_options_trains_on_two_hosts(programs: Path, tmp_path: Path, docker_url: str) -> None:
    prefix = str(programs.parent)
    settings = {
        "IARNET_GATEWAY__ENABLED": "false",
        "IARNET_SHARING__IMAGES": "*",
        "IARNET_VOLUMES__HOST_DIRECTORIES": json.dumps([{"path": prefix, "peers": True}]),
    }
    with create_cluster(tmp_path) as cluster:
        node, peer = (cluster.add_node_with_engine(None, [IMAGE, DEFAULT_BASE_IMAGE], **settings) for _ in range(2))
        start_network(node, peer)
        until(lambda: count_active_engines(node) == 2, "the node sees both engines", 90)
        with node.host.enter():
            script = upload(node, _TRAIN).json()["id"]
        spec = {
            "image": DEFAULT_BASE_IMAGE,
            "command": [str(programs / "torchrun"), "/iarnet/inputs/train.py"],
            "inputs": [{"name": "train.py", "upload": script}],
            "volumes": [{"host_path": prefix, "path": prefix, "read_only": True}],
            "resources": {"memory_bytes": 1536 * MIB},
            "placement": {"spread": "node"},
            "count": 2,
            "gang": True,
        }
        ids = submit(node, spec)
        assert set(wait_for_success(node, ids)) == {LOCAL_PROVIDER_ID, peer.name}
        lines = [line for id in ids for line in read_output(node, id) if line.startswith("result ")]
    first, second = (json.loads(line.removeprefix("result ")) for line in lines)
    assert first == second
    assert first == {"size": 2, "workers": [0, 1], "weights": pytest.approx([2, -3], abs=0.1)}
