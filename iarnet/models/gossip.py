"""Timing and size parameters of gossip. `LAN` is the base; `LOCAL` and `WAN` modify it."""

from dataclasses import dataclass, replace

_DAY_S = 86_400.0


@dataclass(frozen=True)
class Preset:
    """Parameters of the protocol. Members may use different ones, except for `entry_lifetime_s`.

    Attributes:
        fanout: Neighbors that receive a change in full, and neighbors per round of anti-entropy.
        interval_s: Time between rounds of anti-entropy.
        timeout_s: Limit for a dial, for a silent link, and for the probe that precedes a death.
        probe_interval_s: Time between probes of neighbors, and the limit for such a probe.
        probe_timeout_s: Wait for a direct answer before other members are asked. Above the usual round trip.
        indirect_probes: Members that are asked to probe on this node's behalf.
        suspicion_s: Shortest time from a suspicion to a death. A refutation needs only a few round trips.
        suspicion_max_factor: How much longer an unconfirmed suspicion lasts.
        confirmations: Further accusers that reduce a suspicion to its shortest time.
        max_health_factor: How much a node that misses answers stretches its own probes.
        max_links: Active links. `outbound_links` of them are reserved for peers that this node chooses.
        outbound_links: With a quarter of the members hostile, six random ones are all hostile once in 4,096 times.
        min_outbound_links: Links that a node keeps even if their other ends are full.
        max_total_links: Hard limit, including links of nodes that have nowhere else to connect.
        max_backoff_s: Longest pause between dials of a seed or a dead peer, which bounds healing after a partition.
        retention_s: How long a dead, departed or revoked peer stays listed.
        entry_lifetime_s: Age at which an entry is dropped and refused. Its owner signs a new one at half that age.
            By default, certificate renewal does that first, so that expiry adds no traffic.
        max_nodes: Size limit of the table.
    """

    fanout: int = 3
    interval_s: float = 30.0
    timeout_s: float = 5.0
    probe_interval_s: float = 1.0
    probe_timeout_s: float = 0.5
    indirect_probes: int = 3
    suspicion_s: float = 1.5
    suspicion_max_factor: float = 4.0
    confirmations: int = 2
    max_health_factor: int = 4
    max_links: int = 16
    outbound_links: int = 6
    min_outbound_links: int = 4
    max_total_links: int = 1024
    max_backoff_s: float = 15.0
    retention_s: float = _DAY_S
    entry_lifetime_s: float = 32 * _DAY_S
    max_nodes: int = 20_000


LAN = Preset()
LOCAL = replace(LAN, probe_interval_s=0.5, probe_timeout_s=0.25, suspicion_s=1.0, max_backoff_s=2.0)
WAN = replace(LAN, probe_interval_s=3.0, probe_timeout_s=1.5, suspicion_s=10.0, max_backoff_s=30.0)

PRESETS = {"local": LOCAL, "lan": LAN, "wan": WAN}
