"""The defaults of build limits, and their script on a kernel with cgroup v2."""

from pathlib import Path

import pytest

from iarnet.config.settings import Settings
from iarnet.models.instance import LogQuery
from iarnet.models.resources import MIB
from iarnet.providers.builds.limits import SCRIPT, resolve_build_limits
from tests.support.providers.guests import needs_x86
from tests.support.providers.provider_harness import instance_spec
from tests.support.providers.qemu_harness import qemu_harness

# The guest has no engine, so this creates the cgroups as runc does with each driver.
STEPS = """
mkdir /tmp/cg && mount -t cgroup2 none /tmp/cg && cd /tmp/cg && mkdir -p docker/helper system.slice
for each in . docker system.slice; do echo +memory +cpu +pids > $each/cgroup.subtree_control; done
echo $$ > docker/helper/cgroup.procs
allocate() {
    sh -c 'echo $$ > $0/cgroup.procs; exec dd if=/dev/zero of=/dev/null bs=16M count=1' $1
    echo result $? $(cat $1/pids.max $1/cpu.max)
}
sh -c "$0" sh apply /tmp/cg 8388608 500 40 60
allocate docker/buildkit
sh -c "$0" sh follow /tmp/cg 8388608 500 40 60 &
sleep 1
step=system.slice/system.slice:docker:
mkdir ${step}a ${step}b
until grep -q ^25000 ${step}b/cpu.max; do sleep 0.1; done
allocate ${step}b
kill $!
"""


@pytest.mark.parametrize(("host_mib", "limit_mib"), [(512, 256), (2048, 1536), (4096, 2048), (32768, 16384)])
def test_defaults_follow_the_size_of_the_host(tmp_path: Path, host_mib: int, limit_mib: int) -> None:
    info = {"MemTotal": host_mib * MIB, "NCPU": 2, "CgroupDriver": "systemd", "CgroupVersion": "2"}
    info |= dict.fromkeys(("MemoryLimit", "CpuCfsQuota", "PidsLimit"), True)
    assert resolve_build_limits(Settings(data_dir=tmp_path), info) == (limit_mib * MIB, 1750, 8192)


@pytest.mark.needs("third-party")
@needs_x86
async def test_steps_are_limited_on_cgroup_v2_with_either_driver() -> None:
    async with qemu_harness() as harness:
        spec = instance_spec(harness, kind="job", command=("sh", "-c", STEPS, SCRIPT), ports=())
        await harness.provider.deploy(spec)
        await harness.wait_for_exit(spec.name)
        lines = [line.text async for line in harness.provider.logs(spec.name, LogQuery())]
    results = [line for line in lines if line.startswith("result")]
    assert results == ["result 137 40 50000 100000", "result 137 40 25000 100000"], lines
