import asyncio
import os
import shutil
import socket
import threading
from datetime import UTC, datetime
from functools import partial

import pytest

from iarnet.config.host import HostMonitorSettings
from iarnet.monitoring import host_readings
from iarnet.monitoring.host_monitor import HostCounters, HostMonitor, compute_cpu_usage, compute_network_usage
from iarnet.monitoring.host_readings import CpuCounters, TrafficCounters, select_uplinks

now = partial(datetime.now, UTC)
RESOURCES = {
    "cpu": ("cpu", "read_cpu_counters"),
    "memory": ("memory", "read_memory_usage"),
    "disk": ("disks", "read_disk"),
    "network": ("network_interfaces", "read_traffic_counters"),
}


async def test_measurement_agrees_with_the_operating_system(tmp_path):
    monitor = HostMonitor(data_dir=tmp_path)
    host, usage = await monitor.describe(), await monitor.get_usage(now)
    assert (host.hostname, host.kernel, host.cpu.cores) == (socket.gethostname(), os.uname().release, os.cpu_count())
    assert 0 < usage.memory.used_bytes < usage.memory.total_bytes == host.memory.total_bytes
    assert usage.disk.total_bytes == shutil.disk_usage(tmp_path).total
    assert usage.disk.path in [disk.path for disk in host.disks]
    (loopback,) = (each for each in host.network_interfaces if "127.0.0.1/8" in each.addresses)
    assert loopback.name in usage.network.interfaces


@pytest.mark.parametrize("disabled", RESOURCES)
async def test_disabled_resource_is_not_read_and_the_others_are_read_in_a_thread(disabled, monkeypatch):
    threads = {}

    def observe(name, read, *arguments):
        threads[name] = threading.current_thread()
        return read(*arguments)

    for name, (_, function) in RESOURCES.items():
        monkeypatch.setattr(host_readings, function, partial(observe, name, getattr(host_readings, function)))
    monitor = HostMonitor(HostMonitorSettings(**{disabled: False}))
    host, usage = await monitor.describe(), await monitor.get_usage(now)
    assert [name for name in RESOURCES if getattr(usage, name) is None] == [disabled]
    assert [name for name, (field, _) in RESOURCES.items() if getattr(host, field) is None] == [disabled]
    assert threads.keys() == RESOURCES.keys() - {disabled}
    assert threading.current_thread() not in threads.values()


async def test_requests_share_one_measurement():
    monitor = HostMonitor(HostMonitorSettings(interval="1h"))
    first, *others = await asyncio.gather(*(monitor.get_usage(now) for _ in range(5)))
    assert all(each is first for each in others)


async def test_monitor_without_resources_records_nothing(store):
    await (
        HostMonitor(HostMonitorSettings(**dict.fromkeys(RESOURCES, False)))
        .create_controller(store, "here", now)
        .reconcile()
    )
    assert await store.usage.list_host_history("here", 15, 0) == []


@pytest.mark.parametrize(
    ("after", "percent"), [(CpuCounters(15, 120), 25), (CpuCounters(10, 100), 0), (CpuCounters(9, 120), 0)]
)
def test_cpu_usage_is_the_busy_share_of_the_interval(after, percent):
    usage = compute_cpu_usage(HostCounters(0, CpuCounters(10, 100), None), HostCounters(10, after, None))
    assert usage.percent == percent


def test_new_and_reset_interfaces_cause_no_spike():
    before = {"eth0": TrafficCounters(1000, 500), "eth1": TrafficCounters(9000, 9000), "lo": TrafficCounters(0, 0)}
    after = {"eth0": TrafficCounters(3000, 600), "eth1": TrafficCounters(5, 5), "lo": TrafficCounters(70, 70)}
    after["eth2"] = TrafficCounters(10**9, 10**9)
    usage = compute_network_usage(
        HostCounters(0, None, before), HostCounters(10, None, after), ["eth0", "eth1", "eth2"]
    )
    assert (usage.received_bytes_per_s, usage.sent_bytes_per_s) == (200, 10)
    assert usage.interfaces["lo"].sent_bytes_per_s == 7


def test_traffic_counts_on_devices_or_else_on_all_but_loopback(tmp_path):
    names = ["bond0", "eth0", "lo"]
    assert select_uplinks(names, tmp_path) == ["bond0", "eth0"]
    (tmp_path / "eth0" / "device").mkdir(parents=True)
    assert select_uplinks(names, tmp_path) == ["eth0"]
