"""Single properties of the protocol, on simulated time and links."""

from dataclasses import replace

import pytest

from iarnet.config.gossip import GossipSettings
from iarnet.errors import Unauthorized
from iarnet.models.gossip import LAN, WAN, Preset
from iarnet.models.network import AdvertisedProvider, NodeInfo
from iarnet.network.gossip import messages
from iarnet.network.gossip.detector import suspicion_timeout_s
from iarnet.network.gossip.messages import Claim, Offer, Stamp, Update
from iarnet.network.gossip.overlay import MAX_SEEDS
from iarnet.network.gossip_codec import CLAIM_PURPOSE, Notary, encode_message
from iarnet.network.gossip_peers import PeerView
from tools.chaos.gossip.adversary import Adversary
from tools.chaos.gossip.history import find_disagreement
from tools.chaos.gossip.world import Host, World


def start_network(reachable: int, dial_only: int = 0, preset: Preset = LAN) -> World:
    """Start nodes that all know only the first one, and wait until they agree."""
    world = World(seed=1, preset=preset)
    for number in range(reachable + dial_only):
        world.start(world.add_host(*world.hosts[:1], is_reachable=number < reachable))
        world.run(0.1)
    converge(world)
    world.run(3)
    return world


def converge(world: World, within_s: float = 30, hosts: list[Host] | None = None) -> None:
    world.run_until(lambda: find_disagreement(hosts or world.hosts), within_s)


def count_versions(world: World) -> int:
    return sum(data.startswith(CLAIM_PURPOSE) for _, data in world.authority.signed)


def record_statuses(world: World) -> set[str]:
    statuses: set[str] = set()
    world.on_change = lambda host, changed: statuses.update(host.core.table.records[i].status for i in changed)
    return statuses


def inject(world: World, sender: Host, update: Update) -> None:
    for end in sender.ends.values():
        world.send(end, encode_message(update))
    world.run(1)


def test_settings_override_the_preset() -> None:
    assert GossipSettings().to_preset() == LAN
    assert (LAN.fanout, LAN.interval_s, LAN.timeout_s) == (3, 30, 5)
    settings = GossipSettings.model_validate({"preset": "wan", "fanout": 4, "interval": "2m", "timeout": "7"})
    assert settings.to_preset() == replace(WAN, fanout=4, interval_s=120, timeout_s=7)


@pytest.mark.parametrize("interval", ["soon", "0", True, "1h30", float("nan")])
def test_invalid_interval_is_refused(interval: object) -> None:
    with pytest.raises(ValueError, match="interval"):
        GossipSettings.model_validate({"interval": interval})


def test_confirmations_shorten_a_suspicion() -> None:
    timeouts = [suspicion_timeout_s(100, confirmations, LAN) for confirmations in range(4)]
    assert timeouts == [12, pytest.approx(6.32, abs=0.01), 3, 3]
    assert suspicion_timeout_s(2, 0, LAN) == 1.5


def test_quiet_network_keeps_the_link_limit_and_gossips_nothing() -> None:
    world = start_network(24)
    world.run(20)
    versions, statuses = count_versions(world), record_statuses(world)
    most_links = 0
    for _ in range(90):
        world.run(1)
        for host in world.hosts:
            # A link that was opened for a probe is surplus for a few seconds.
            settled = [n for n in host.core.overlay.links.values() if world.now - n.opened_at > LAN.timeout_s + 1]
            most_links = max(most_links, len(settled))
    assert 10 < most_links <= LAN.max_links
    assert (count_versions(world), statuses) == (versions, {"alive"})


def test_one_reachable_node_connects_more_dial_only_nodes_than_the_link_limit() -> None:
    world = start_network(1, dial_only=24)
    statuses = record_statuses(world)
    world.run(60)
    world.publish(world.hosts[-1], region="eu")
    converge(world, within_s=0.5)
    assert statuses == {"alive"}
    world.stop(world.hosts[-2], is_silent=True)
    converge(world, within_s=20)


@pytest.mark.parametrize(("is_silent", "within_s"), [(False, 2.5), (True, 12)])
def test_death_is_known_everywhere(is_silent: bool, within_s: float) -> None:
    world = start_network(12)
    world.stop(world.hosts[5], is_silent=is_silent)
    converge(world, within_s)


def test_death_is_noticed_when_all_neighbors_die_too() -> None:
    world = start_network(14, preset=replace(LAN, outbound_links=2, min_outbound_links=2))
    world.run(10)
    victim = min(world.hosts, key=lambda host: len(host.ends))
    for host in [victim, *(end.other.host for end in victim.ends.values())]:
        world.stop(host, is_silent=True)
    converge(world, within_s=60)


@pytest.mark.parametrize("directions", ["both", "outbound", "inbound"])
def test_long_partition_heals(directions: str) -> None:
    world = start_network(6, dial_only=2)
    left, right = world.hosts[::2], world.hosts[1::2]
    outbound, inbound = {(a, b) for a in left for b in right}, {(b, a) for a in left for b in right}
    world.set_blocked({"both": outbound | inbound, "outbound": outbound, "inbound": inbound}[directions])
    world.run(120)
    assert {a.find_status(b) for a, b in outbound | inbound} == {"dead"}
    assert not find_disagreement(left) + find_disagreement(right)
    world.publish(left[1], region="eu")
    world.set_blocked(set())
    converge(world, within_s=LAN.max_backoff_s + LAN.timeout_s)


def test_broken_path_between_two_nodes_is_no_death() -> None:
    world = start_network(5)
    a, b = world.hosts[1:3]
    statuses = record_statuses(world)
    world.set_blocked({(a, b), (b, a)})
    world.run(120)
    assert b.id not in a.core.overlay.by_peer
    assert "dead" not in statuses


def test_accusations_alone_kill_no_node() -> None:
    world = start_network(8)
    victim, *accusers = world.hosts[:4]
    # Even without its refutation, each node finds out for itself that the victim runs.
    victim.rewrite = lambda message: None if isinstance(message, Update | Offer) else message
    statuses, version = record_statuses(world), victim.core.table.records[victim.id].entry.claim.version
    suspicions = tuple(Notary(host.credentials).sign_suspicion(victim.id, version) for host in accusers)
    inject(world, accusers[0], Update(suspicions=suspicions))
    world.run(60)
    assert statuses == {"alive", "suspect"}
    converge(world, within_s=0)


def test_dial_only_node_escapes_neighbors_that_all_drop() -> None:
    world = start_network(12, dial_only=1)
    victim = world.hosts[-1]
    hostile = [end.other.host for end in victim.ends.values()]
    for host in hostile:
        Adversary(world, host, ["drop"], [])
    world.publish(victim, region="eu")
    honest = [host for host in world.hosts if host not in hostile]
    world.run(1)
    assert find_disagreement(honest)
    converge(world, within_s=300, hosts=honest)


def test_anti_entropy_repairs_a_lost_push() -> None:
    world = start_network(4)
    origin = world.hosts[1]
    origin.rewrite = lambda message: None
    world.publish(origin, region="eu")
    origin.rewrite = None
    world.run(0.5)
    assert find_disagreement(world.hosts)
    converge(world, within_s=LAN.interval_s + 1)


def test_large_table_is_sent_in_pages_and_limited() -> None:
    world = start_network(2, preset=replace(LAN, max_nodes=1000))
    providers = tuple(AdvertisedProvider(id=f"{number:0200}", type="docker") for number in range(4))
    entries = []
    for number in range(1100):
        credentials = world.authority.issue(f"departed-{number}")
        info = NodeInfo(id=credentials.member.id, name=credentials.member.name, providers=providers)
        claim = Claim(info, version=world.hosts[0].core.context.time_ms, incarnation=1, has_left=True)
        entries.append(Notary(credentials).sign_claim(claim))
    for start in range(0, len(entries), 100):
        inject(world, world.hosts[1], Update(tuple(entries[start : start + 100])))
    world.run(LAN.interval_s + 5)
    # The world rejects any message above the size limit.
    assert [len(host.core.table.records) for host in world.hosts] == [1000, 1000]


def test_tombstone_expires_and_a_replay_does_not_resurrect_it() -> None:
    world = start_network(3, preset=replace(LAN, retention_s=48, entry_lifetime_s=200))
    observer, replayer, gone = world.hosts
    last_entry = gone.core.table.records[gone.id].entry
    view = PeerView(world.enter(observer))
    world.stop(gone, leaves=True)
    world.run(60)
    inject(world, replayer, Update((last_entry,)))
    assert observer.find_status(gone) == "left"
    assert [peer.info.id for peer in view.list_peers()] == [replayer.id]
    world.run(150)
    inject(world, replayer, Update((last_entry,)))
    assert observer.find_status(gone) == "unknown"
    assert replayer.core.table.records[observer.id].entry.claim.version > last_entry.claim.version + 150_000
    world.start(gone)
    converge(world)


def test_restart_with_an_earlier_clock_supersedes_the_departure() -> None:
    world = start_network(4)
    host = world.hosts[2]
    world.stop(host, leaves=True)
    world.run(1)
    host.clock_error_s = -3600
    world.publish(host, region="eu")
    world.start(host)
    converge(world, within_s=1)
    assert not host.core.publisher.clone


def test_clone_causes_no_version_war_and_the_report_ends() -> None:
    world = start_network(5)
    observer, original = world.hosts[:2]
    clone = world.add_host(observer, clone_of=original)
    world.start(clone)
    world.run(5)
    record, versions = observer.core.table.records[original.id], count_versions(world)
    assert record.entry.claim.is_cloned
    assert record.entry.claim.info == original.info
    assert original.core.publisher.clone
    assert (original.core.publisher.is_refused, clone.core.publisher.is_refused) == (False, True)
    world.run(400)
    assert count_versions(world) - versions <= 6
    assert not clone.ends
    world.stop(clone, leaves=True)
    world.run(5)
    assert (record.status, record.entry.claim.is_cloned, original.core.publisher.clone) == ("alive", False, None)


@pytest.mark.parametrize("leaves", [False, True])
def test_clone_does_not_take_over_while_the_original_restarts(leaves: bool) -> None:
    world = start_network(5)
    original = world.hosts[1]
    clone = world.add_host(world.hosts[0], clone_of=original)
    world.start(clone)
    world.run(5)
    world.stop(original, leaves=leaves)
    world.run(400)
    assert world.hosts[0].find_status(original) == ("left" if leaves else "dead")
    world.start(original)
    converge(world, hosts=[host for host in world.hosts if host is not clone])
    assert not original.core.publisher.is_refused


@pytest.mark.parametrize("is_reachable", [True, False])
def test_neighbors_never_locate_a_node_at_its_clone(is_reachable: bool) -> None:
    world = start_network(3, dial_only=1)
    original = world.hosts[1 if is_reachable else 3]
    observers = [host for host in world.hosts if host is not original]
    links, seen = set(original.ends), set[tuple[str, str]]()

    def observe(host: Host, _: object) -> None:
        if host in observers:
            record = host.core.table.records[original.id]
            seen.add((host.core.find_entry(record).claim.info.address, record.status))

    world.on_change = observe
    clone = world.add_host(*observers, clone_of=original)
    world.start(clone)
    world.run(20)
    assert clone.core.publisher.is_refused
    assert seen == {(original.address, "alive")}
    assert links <= set(original.ends)


def test_flood_of_versions_is_limited_at_the_first_hop() -> None:
    world = start_network(3)
    observer, flooder = world.hosts[:2]
    claim, notary = flooder.core.table.records[flooder.id].entry.claim, Notary(flooder.credentials)
    entries = tuple(notary.sign_claim(replace(claim, version=claim.version + step)) for step in range(1, 200))
    flooder.rewrite = lambda message: None
    inject(world, flooder, Update(entries))
    assert 0 < observer.core.table.records[flooder.id].entry.claim.version - claim.version < 40


def test_signature_is_verified_only_for_a_newer_version(monkeypatch: pytest.MonkeyPatch) -> None:
    world = start_network(6)
    observer, origin = world.hosts[:2]
    verify, calls = observer.credentials.verify, []
    monkeypatch.setattr(observer.credentials, "verify", lambda *args: calls.append(args) or verify(*args))
    world.publish(origin, region="eu")
    inject(world, origin, Update((origin.core.table.records[origin.id].entry,)))
    assert len(calls) == 1


def test_link_closes_when_its_certificate_is_no_longer_admitted(monkeypatch: pytest.MonkeyPatch) -> None:
    world = start_network(2)
    a, b = world.hosts

    def refuse(certificate: bytes) -> None:
        raise Unauthorized("The certificate has expired.")

    monkeypatch.setattr(a.credentials, "admit", refuse)
    world.run(20)
    assert not a.ends
    assert a.find_status(b) == "dead"
    assert "expired" in world.enter(a).refusals[b.id].message


def test_flood_of_addresses_is_capped_and_displaces_no_earlier_seed() -> None:
    world = World(seed=1)
    seed = world.add_host()
    host = world.add_host(seed)
    world.start(host)
    world.enter(host).core.add_seeds(f"192.0.2.1:{port}" for port in range(1, 5000))
    world.run(10)
    assert len(host.core.overlay.seeds) == MAX_SEEDS
    assert len(host.core.overlay.dialing) <= 24
    world.start(seed)
    converge(world, within_s=30)


def test_quiet_network_yields_only_the_periodic_refresh_of_peers() -> None:
    world = start_network(3)
    observer = world.hosts[0]
    view = PeerView(world.enter(observer))
    world.on_change = lambda host, changed: pending.update(changed if host is observer else {})
    pending = dict.fromkeys(observer.core.table.records)

    def take_names() -> list[str]:
        observer.core.table.changed = dict(pending)
        pending.clear()
        view.absorb_changes()
        return sorted(peer.info.name for peer in view.take_batch(10)[0])

    assert take_names() == ["node-1", "node-2"]
    world.publish(world.hosts[1])
    world.run(60)
    assert take_names() == []
    view.mark_seen()
    assert take_names() == ["node-1", "node-2"]


def test_arbitrary_well_formed_messages_break_nothing() -> None:
    world = start_network(5, dial_only=1)
    rng, sender, notary = world.rng, world.hosts[1], Notary(world.hosts[1].credentials)
    ids = [*(host.id for host in world.hosts), "", "unknown"]
    for _ in range(600):
        record = rng.choice(list(sender.core.table.records.values()))
        number, node_id = rng.choice((0, 1, 2**64 - 1, record.entry.claim.version)), rng.choice(ids)
        stamps = (Stamp(node_id, number, rng.choice((0, record.entry.digest)), rng.choice((0, 2**32 - 1))),)
        own = sender.core.table.records[sender.id].entry.claim
        claim = replace(
            own, version=own.version + 1, relays=tuple(rng.choices(ids, k=3)), has_left=rng.random() < 0.3
        )
        choices: list[messages.Message] = [
            messages.Hello(number, is_full=True),
            messages.Goodbye(),
            messages.Ping(number, number),
            messages.Ack(number, b"x", number),
            messages.PingRequest(number, node_id),
            messages.PingReply(number, b"x"),
            messages.Summary(number, number),
            messages.Buckets({2**32 - 1: number}, is_reply=False),
            messages.Request(stamps),
            messages.Revocations(b""),
            Offer(stamps),
            Update((notary.sign_claim(claim),), (notary.sign_suspicion(node_id, number),)),
        ]
        if sender.ends:
            world.send(rng.choice(list(sender.ends.values())), encode_message(rng.choice(choices)))
        world.run(0.1)
    converge(world, hosts=[host for host in world.hosts if host is not sender])
