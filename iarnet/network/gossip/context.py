"""The state that the parts of the core share: parameters, the current time, randomness and pending effects."""

from dataclasses import dataclass, field
from random import Random
from typing import Protocol

from iarnet.models.gossip import Preset
from iarnet.network.gossip.messages import Claim, Effect, Entry, Suspicion


class Signer(Protocol):
    """Encodes and signs this node's statements."""

    def sign_claim(self, claim: Claim) -> Entry:
        """Return the claim as a signed entry."""

    def sign_suspicion(self, node_id: str, version: int) -> Suspicion:
        """Return this node's suspicion of one version of an entry."""

    def sign_challenge(self, challenge: int) -> bytes:
        """Return the signature that answers an indirect probe."""


@dataclass(slots=True)
class Context:
    """The inputs and outputs of one node's state machine.

    Attributes:
        now: Monotonic time in seconds. The caller sets it before each input.
        wall_offset_s: Unix time minus `now`. The wall clock only dates entries; no timeout depends on it.
        wake_at: When `GossipCore.tick` is due.
        effects: What the caller has to do. `GossipCore.take_effects` drains it.
    """

    node_id: str
    preset: Preset
    rng: Random
    signer: Signer
    now: float
    wall_offset_s: float
    wake_at: float = 0.0
    effects: list[Effect] = field(default_factory=list)

    @property
    def time_ms(self) -> int:
        """The wall clock, in milliseconds since the Unix epoch."""
        return max(0, int((self.now + self.wall_offset_s) * 1000))

    def is_due(self, time: float) -> bool:
        """Return whether `time` has come, and otherwise request a tick for it."""
        if time <= self.now:
            return True
        self.schedule(time)
        return False

    def schedule(self, time: float) -> None:
        """Request a tick no later than `time`."""
        if time < self.wake_at:
            self.wake_at = time
