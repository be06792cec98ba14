"""This node's own entry: new versions, refutation, restarts and clones."""

from collections.abc import Callable

from iarnet.models.network import NodeInfo
from iarnet.network.gossip.context import Context
from iarnet.network.gossip.messages import MAX_REPLACED, Claim, Entry
from iarnet.network.gossip.rate_limit import TokenBucket

_CLONE_INTERVALS = 10
"""The original reports a refused clone for this many anti-entropy intervals."""


class Publisher:
    """Decides when this node signs a new entry.

    No version is stored on disk. A process that finds a newer entry with its own ID supersedes it and names that
    entry's incarnation in `replaced`. An earlier run cannot know this process's incarnation, so an entry that names
    it proves a concurrent process. Once both have said so, the younger one is refused.

    Attributes:
        clone: The latest claim of another running process with this node's key.
        is_refused: Whether this process is the younger one. That is final: its data is an outdated copy, so it must
            not take over when the original stops.
        is_leader: Returns whether this process is sure to lead its node. If not, a newer entry may be that of its
            successor, which must not be taken for a clone. So this process falls silent, with `is_refused`.
        has_yielded: Whether that has happened.
    """

    def __init__(self, context: Context, info: NodeInfo) -> None:
        self._context = context
        self.incarnation = context.time_ms << 16 | context.rng.getrandbits(16)
        self.info = info
        self.relays: tuple[str, ...] = ()
        self.has_left = False
        self.clone: Claim | None = None
        self.is_refused = False
        self.is_leader: Callable[[], bool] = lambda: True
        self.has_yielded = False
        self.is_pending = True
        self._version = 0
        self._replaced: tuple[int, ...] = ()
        self._clone_until = 0.0
        self._budget = TokenBucket(rate=2, burst=16)

    @property
    def is_absent(self) -> bool:
        """Whether this process neither dials nor probes."""
        return self.has_left or self.is_refused

    def observe(self, claim: Claim) -> None:
        """React to an entry with this node's ID that is newer than the one in the table."""
        if not self.is_leader():
            self.is_refused = self.has_yielded = True
            return
        self._version = max(self._version, claim.version)
        if claim.incarnation not in self._replaced:
            self._replaced = (*self._replaced, claim.incarnation)[-MAX_REPLACED:]
        is_concurrent = self.incarnation in claim.replaced and not claim.has_left
        if is_concurrent:
            self.clone = claim
            self._clone_until = self._context.now + _CLONE_INTERVALS * self._context.preset.interval_s
        self.is_refused |= is_concurrent and claim.is_cloned and claim.incarnation < self.incarnation
        self.is_pending = True

    def refute(self) -> None:
        """Answer a suspicion."""
        self.is_pending = True

    def check_age(self) -> None:
        """Request a new entry if the current one is about to expire, or its clone report is out of date."""
        context = self._context
        age_s = (context.time_ms - self._version) / 1000
        if age_s < -context.preset.entry_lifetime_s:
            # The clock was set back so far that no member with a correct clock has accepted this version.
            self._version, self.is_pending = 0, True
        if age_s > context.preset.entry_lifetime_s / 2:
            self.is_pending = True
        if self.clone and context.now >= self._clone_until:
            self.clone, self.is_pending = None, True

    def take_entry(self) -> Entry | None:
        """Sign and return a new entry if one is needed and the rate limit allows it. Leaving is never delayed."""
        context = self._context
        if not self.is_pending or self.is_refused:
            return None
        if not self._budget.take(context.now) and not self.has_left:
            context.schedule(self._budget.ready_at())
            return None
        self._version, self.is_pending = max(self._version + 1, context.time_ms), False
        return context.signer.sign_claim(
            Claim(
                info=self.info,
                version=self._version,
                incarnation=self.incarnation,
                has_left=self.has_left,
                relays=self.relays,
                replaced=self._replaced,
                is_cloned=self.clone is not None,
            )
        )
