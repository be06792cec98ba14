"""One seeded history: a random network, a period of random faults, and the checks during and after it."""

from iarnet.network.gossip.messages import Entry, Suspicion
from iarnet.network.gossip.table import Record
from iarnet.network.gossip_codec import CLAIM_PURPOSE, SUSPICION_PURPOSE
from iarnet.rpc import gossip_pb2 as pb
from tools.chaos.gossip.adversary import BEHAVIORS, Adversary
from tools.chaos.gossip.world import Host, Violation, World

FAULTS_S = 25.0
CONVERGENCE_S = 300.0
"""Most histories converge within seconds. A node whose neighbors are all hostile has to wait for audits."""

STABLE_S = 10.0


def run_history(seed: int) -> float:
    """Run a history, and return the simulated seconds from the last fault until the honest nodes agreed.

    Raises:
        Violation: A check failed or the code raised an exception. The message has the seed.
    """
    history = History(seed)
    try:
        return history.run()
    except Exception as error:
        command = f"python -m tools.chaos.gossip 1 --seed {seed}"
        raise Violation(f"seed {seed}, at {history.world.now:.2f} s: {error!r}. Repeat with `{command}`.") from error


def find_disagreement(hosts: list[Host]) -> str:
    """Describe one way in which a running host's table differs from the truth about `hosts`, if there is one."""
    running = [host for host in hosts if host.gate]
    for subject in hosts:
        for observer in running:
            status = observer.find_status(subject)
            if status not in (("alive", "suspect") if subject.gate else ("dead", "left", "unknown")):
                state = "running" if subject.gate else "stopped"
                return f"{observer.info.name} sees the {state} {subject.info.name} as {status}"
            if subject.gate and observer.core.table.records[subject.id].entry.claim.info != subject.info:
                return f"{observer.info.name} has an outdated description of {subject.info.name}"
    return ""


class History:
    """5 to 30 nodes, of which up to a quarter are hostile and up to 80 % can only dial.

    The honest nodes are connected once the faults end: each has a seed that is honest, reachable and running. Hostile
    nodes never stop attacking.
    """

    def __init__(self, seed: int) -> None:
        self.world = world = World(seed)
        rng = world.rng
        size = min(rng.randint(5, 30), rng.randint(5, 30))  # the cost grows with the cube of the size
        hostile = rng.sample(range(1, size), rng.choice((0, rng.randint(0, size // 4), size // 4)))
        dial_only_share = rng.choice((0.0, 0.3, 0.8))
        self._archive: list[Entry | Suspicion] = []
        self._checked: set[bytes] = set()
        self._versions: dict[Host, dict[str, int]] = {}
        self._running_ids: set[str] = set()
        self._revoked: list[Host] = []
        self._anchors = [world.add_host()]
        self._honest = list(self._anchors)
        self._hostile: list[Host] = []
        for number in range(1, size):
            seeds = [rng.choice(self._anchors), *rng.sample(world.hosts, rng.randint(0, 1))]
            host = world.add_host(*seeds, is_reachable=number in hostile or rng.random() >= dial_only_share)
            host.clock_error_s = rng.uniform(-100, 100)
            if number in hostile:
                Adversary(world, host, rng.sample(BEHAVIORS, rng.randint(1, 4)), self._archive)
            elif host.is_reachable and rng.random() < 0.3:
                self._anchors.append(host)
            elif not host.is_reachable and rng.random() < 0.5:
                world.publish(host, address="")
            (self._hostile if number in hostile else self._honest).append(host)
        world.on_change, world.on_rejection = self._check_changes, self._check_rejection

    def run(self) -> float:
        world, rng = self.world, self.world.rng
        for host in world.hosts:
            world.schedule(rng.uniform(0, 3), self._start, host)
        world.delay_s = 0.001, rng.choice((0.01, 0.1, 0.4))
        world.loss, world.reordering = rng.choice((0, 0.02, 0.15)), rng.choice((0, 0.02, 0.15))
        faults = (self._partition, self._partition, self._restart, self._restart, self._update, self._revoke)
        for _ in range(rng.randint(2, 8)):
            world.schedule(rng.uniform(3, FAULTS_S), rng.choice(faults))
        world.run(FAULTS_S)

        world.delay_s, world.loss, world.reordering = (0.001, 0.02), 0.0, 0.0
        world.set_blocked(set())
        for host in self._anchors:
            self._start(host)
        # Probes that began during the faults may still fail.
        converged_s = world.run_until(self._find_problem, CONVERGENCE_S)
        world.run(STABLE_S)
        world.run_until(self._find_problem, CONVERGENCE_S)

        self._running_ids = {host.id for host in self._honest if host.gate}
        if victims := [host for host in self._honest if host.gate and host not in self._anchors]:
            victim = rng.choice(victims)
            self._running_ids.remove(victim.id)
            world.stop(victim, is_silent=rng.random() < 0.5)
        self._update()
        world.run_until(self._find_problem, CONVERGENCE_S)
        return converged_s

    def _start(self, host: Host) -> None:
        if not host.gate:
            self._versions[host] = {}
            self.world.start(host)

    def _partition(self) -> None:
        world, rng = self.world, self.world.rng
        side = rng.sample(world.hosts, rng.randint(1, len(world.hosts) // 2))
        outbound = {(a, b) for a in side for b in world.hosts if b not in side}
        inbound = {(b, a) for a, b in outbound}
        pairs = rng.choice((outbound | inbound, outbound, inbound))
        period_s = rng.choice((rng.uniform(0.5, 4), rng.uniform(8, 25)))
        # A short period makes the partition flap.
        for index in range(rng.randint(1, 4) * 2):
            if world.now + index * period_s < FAULTS_S:
                world.schedule(index * period_s, world.set_blocked, set() if index % 2 else pairs)

    def _restart(self) -> None:
        world, rng = self.world, self.world.rng
        for host in rng.sample(world.hosts, rng.choice((1, 1, 3))):
            world.stop(host, leaves=rng.random() < 0.25, is_silent=rng.random() < 0.5)
            host.clock_error_s -= rng.choice((0, 200))
            if world.now + (pause_s := rng.uniform(0, 12)) < FAULTS_S:
                world.schedule(pause_s, self._start, host)

    def _update(self) -> None:
        self.world.publish(self.world.rng.choice(self._honest), region=f"region-{self.world.now:.3f}")

    def _revoke(self) -> None:
        admin = self._anchors[0]
        if self._hostile and admin.gate:
            self._revoked.append(self.world.rng.choice(self._hostile))
            admin.credentials.revoke(self._revoked[-1].id)
            self.world.enter(admin).refresh_credentials()
            self.world.apply_effects(admin)

    def _find_problem(self) -> str:
        for revoked in self._revoked:
            for host in self._honest:
                if host.gate and (
                    not host.credentials.is_revoked(revoked.id)
                    or host.find_status(revoked) not in ("revoked", "unknown")
                    or revoked.id in host.core.overlay.by_peer
                ):
                    return f"{host.info.name} still trusts the revoked {revoked.info.name}"
        return find_disagreement(self._honest)

    def _check_rejection(self, host: Host, sender: Host) -> None:
        if not sender.rewrite:
            raise Violation(f"{host.info.name} rejected a message of the honest {sender.info.name}")

    def _check_changes(self, host: Host, changed: dict[str, None]) -> None:
        if host.rewrite:
            return
        core, name, versions = host.core, host.info.name, self._versions[host]
        preset = core.context.preset
        inbound = sum(not n.address and not n.is_overflow for n in core.overlay.links.values())
        if inbound > preset.max_links - preset.outbound_links:
            raise Violation(f"{name} has {inbound} active inbound links")
        if core.publisher.clone:
            raise Violation(f"{name} reports a clone that does not exist")
        for node_id in changed:
            if record := core.table.get(node_id):
                self._check_signatures(name, record)
                if record.entry.claim.version < versions.get(node_id, 0):
                    raise Violation(f"{name} accepted a replayed entry of {record.entry.claim.info.name}")
                versions[node_id] = record.entry.claim.version
                if record.status == "dead" and node_id in self._running_ids:
                    raise Violation(f"{name} declared {record.entry.claim.info.name} dead without a network fault")

    def _check_signatures(self, observer: str, record: Record) -> None:
        """Compare with what members really signed, which does not rely on the code under test."""
        authority, info = self.world.authority, record.entry.claim.info
        statements: list[tuple[Entry | Suspicion, str, bytes]] = [(record.entry, info.id, CLAIM_PURPOSE)]
        statements += [(suspicion, suspicion.accuser, SUSPICION_PURPOSE) for suspicion in record.suspicions]
        for statement, author, purpose in statements:
            if statement.encoded not in self._checked:
                if (author, purpose + pb.Signed.FromString(statement.encoded).body) not in authority.signed:
                    raise Violation(f"{observer} accepted a forged statement about {info.name}")
                self._checked.add(statement.encoded)
                self._archive.append(statement)
        if authority.members[record.entry.certificate].name != info.name:
            raise Violation(f"{observer} accepted an entry with the false name {info.name}")
