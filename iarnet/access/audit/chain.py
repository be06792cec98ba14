"""The hash chain of the audit log; see decision 0173."""

import hmac
import json
from collections.abc import Iterable
from datetime import UTC
from hashlib import sha256

from iarnet.models.audit import EMPTY_LOG, AuditCheckpoint, AuditEntry, AuditRecord, AuditVerification


def link_entries(key: bytes, head: AuditCheckpoint, entries: Iterable[AuditEntry]) -> list[AuditRecord]:
    """Return the signed records that continue the chain after `head`."""
    records, sequence, previous = [], head.sequence, head.hash
    for entry in entries:
        sequence += 1
        digest = compute_hash(entry, sequence, previous)
        link = {"sequence": sequence, "previous_hash": previous, "hash": digest, "signature": _sign(key, digest)}
        records.append(AuditRecord(**dict(entry) | link))
        previous = digest
    return records


def compute_hash(entry: AuditEntry, sequence: int, previous_hash: str) -> str:
    """Return the SHA-256 of a record's canonical encoding, in hexadecimal.

    The encoding is ASCII JSON with sorted keys and no spaces, and the time is in UTC with six decimal places. The
    fields are listed here rather than taken from the model, because the hashes of old records must never change.
    """
    fields = {
        "sequence": sequence,
        "previous_hash": previous_hash,
        "time": entry.time.astimezone(UTC).isoformat(timespec="microseconds").replace("+00:00", "Z"),
        "actor": entry.actor,
        "source": entry.source,
        "project": entry.project,
        "action": entry.action,
        "target_kind": entry.target_kind,
        "target": entry.target,
        "outcome": entry.outcome,
        "details": entry.details,
    }
    return sha256(json.dumps(fields, sort_keys=True, separators=(",", ":")).encode()).hexdigest()


class ChainVerifier:
    """Checks a whole chain, which it receives in order, up to the first problem.

    Args:
        key: Without it, signatures are not checked, and only `checkpoint` exposes a chain that was computed anew.
        checkpoint: A record that the chain must contain.
    """

    def __init__(self, key: bytes | None, checkpoint: AuditCheckpoint | None) -> None:
        self._key = key
        self._checkpoint = checkpoint or EMPTY_LOG
        self._head = EMPTY_LOG
        self._problem = ""

    def check_records(self, records: Iterable[AuditRecord]) -> bool:
        """Check the next records, and return whether the chain is intact so far."""
        for record in records:
            self._problem = self._problem or self._find_problem(record)
            if self._problem:
                break
            self._head = AuditCheckpoint(sequence=record.sequence, hash=record.hash)
        return not self._problem

    def finish(self) -> AuditVerification:
        """Return the result, given that no more records follow."""
        problem, end, expected = self._problem, self._head.sequence, self._checkpoint.sequence
        if not problem and end < expected:
            problem = f"The log was truncated: it has {end} records, but the checkpoint is at record {expected}."
        return AuditVerification(intact=not problem, checkpoint=self._head, problem=problem)

    def _find_problem(self, record: AuditRecord) -> str:
        number = self._head.sequence + 1
        if record.sequence > number:
            return f"Record {number} is missing. The next one is record {record.sequence}."
        if record.sequence < number:
            return f"Record {record.sequence} is repeated or out of order."
        if record.hash != compute_hash(record, number, record.previous_hash):
            return f"Record {number} was changed."
        if record.previous_hash != self._head.hash:
            return f"Record {number} does not follow from the one before it. One of them was replaced."
        if self._key and not hmac.compare_digest(record.signature.encode(), _sign(self._key, record.hash).encode()):
            return f"Record {number} was not signed with this node's key. It was forged, or the key was replaced."
        if number == self._checkpoint.sequence and record.hash != self._checkpoint.hash:
            return f"Record {number} differs from the checkpoint. The log was rewritten, or is that of another node."
        return ""


def _sign(key: bytes, digest: str) -> str:
    return hmac.new(key, digest.encode(), sha256).hexdigest()
