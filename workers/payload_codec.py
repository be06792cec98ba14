"""Encryption of Temporal payloads with AES-256-GCM (NIST SP 800-38D); see decision 0078.

An encrypted payload is a 12-byte nonce followed by the ciphertext of the original payload, metadata included. The ID
of the workflow that it belongs to is its associated data.
"""

import copy
import dataclasses
import os
from collections.abc import Callable, Sequence
from datetime import datetime
from typing import Self

from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.kdf.hkdf import HKDF
from temporalio.api.common.v1 import Payload
from temporalio.api.failure.v1 import Failure
from temporalio.converter import (
    ActivitySerializationContext,
    DataConverter,
    DefaultFailureConverter,
    FailureConverter,
    PayloadCodec,
    PayloadConverter,
    SerializationContext,
    WithSerializationContext,
    WorkflowSerializationContext,
)
from temporalio.exceptions import ApplicationError

from activities.errors import create_unauthenticated_error
from iarnet.models.bound_input import ID_KEY, ISSUED_AT_KEY, PURPOSE_KEY, REJECTED_ENCODING
from workers.payload_converter import DATA_CONVERTER

_ENCODING = b"binary/encrypted"
_WORKFLOW_ID_KEY = "iarnet-workflow-id"
_KEY_BYTES, _NONCE_BYTES = 32, 12


def create_data_converter(secrets_key: bytes, namespace: str, clock: Callable[[], datetime]) -> DataConverter:
    """Create the converter that encrypts every payload and failure message.

    Its key is derived from the key of the secret store with HKDF (RFC 5869), so that all processes that share a
    database also share this key.
    """
    key = HKDF(SHA256(), _KEY_BYTES, salt=None, info=f"temporal payloads/{namespace}".encode()).derive(secrets_key)
    return dataclasses.replace(
        DATA_CONVERTER, payload_codec=EncryptionCodec(key, clock), failure_converter_class=EncodingFailureConverter
    )


class EncryptionCodec(PayloadCodec, WithSerializationContext):
    """Payload codec that accepts a payload only in the workflow that it was encrypted for.

    Without a context, as in the codec server, it decrypts the payloads of all workflows and encrypts for none in
    particular.
    """

    def __init__(self, key: bytes, clock: Callable[[], datetime]) -> None:
        self._cipher = AESGCM(key)
        self._clock = clock
        self._context: SerializationContext | None = None

    def with_context(self, context: SerializationContext) -> Self:
        """Return a codec for the workflow or activity of the context."""
        codec = copy.copy(self)
        codec._context = context
        return codec

    async def encode(self, payloads: Sequence[Payload]) -> list[Payload]:
        """Encrypt payloads. Those with a purpose also get the current time."""
        return [self._encrypt(payload) for payload in payloads]

    async def decode(self, payloads: Sequence[Payload]) -> list[Payload]:
        """Decrypt payloads, replacing each that is not authentic with an empty one of `REJECTED_ENCODING`.

        Raising instead would fail the whole workflow task, so one forged signal would block or end a workflow.
        """
        return [self._decrypt(payload) or Payload(metadata={"encoding": REJECTED_ENCODING}) for payload in payloads]

    @property
    def _workflow_id(self) -> bytes:
        if isinstance(self._context, WorkflowSerializationContext | ActivitySerializationContext):
            return (self._context.workflow_id or "").encode()
        return b""

    def _encrypt(self, payload: Payload) -> Payload:
        plaintext = payload.SerializeToString()
        if PURPOSE_KEY in payload.metadata:
            # Concatenating Protocol Buffers messages merges them.
            plaintext += Payload(metadata={ISSUED_AT_KEY: b"%d" % self._clock().timestamp()}).SerializeToString()
        nonce, workflow_id = os.urandom(_NONCE_BYTES), self._workflow_id
        return Payload(
            metadata={"encoding": _ENCODING} | ({_WORKFLOW_ID_KEY: workflow_id} if workflow_id else {}),
            data=nonce + self._cipher.encrypt(nonce, plaintext, workflow_id),
        )

    def _decrypt(self, payload: Payload) -> Payload | None:
        workflow_id = payload.metadata.get(_WORKFLOW_ID_KEY, b"")
        if payload.metadata.get("encoding") != _ENCODING or not self._accepts(workflow_id):
            return None
        nonce, ciphertext = payload.data[:_NONCE_BYTES], payload.data[_NONCE_BYTES:]
        try:
            decrypted = Payload.FromString(self._cipher.decrypt(nonce, ciphertext, workflow_id))
        except (InvalidTag, ValueError):
            return None
        if PURPOSE_KEY in decrypted.metadata:
            decrypted.metadata[ID_KEY] = nonce.hex().encode()
        return decrypted

    def _accepts(self, workflow_id: bytes) -> bool:
        if self._context is None:
            return True
        if workflow_id:
            return workflow_id == self._workflow_id
        return isinstance(self._context, WorkflowSerializationContext)


class EncodingFailureConverter(DefaultFailureConverter):
    """Failure converter that moves messages and stack traces into a payload, which the codec then encrypts."""

    def __init__(self) -> None:
        super().__init__(encode_common_attributes=True)

    def to_failure(self, exception: BaseException, payload_converter: PayloadConverter, failure: Failure) -> None:
        """Convert an exception. The fixed text of a rejection stays readable, because its reader has no codec."""
        rejection = create_unauthenticated_error()
        if isinstance(exception, ApplicationError) and exception.message == rejection.message:
            readable = ApplicationError(rejection.message, type=rejection.type, non_retryable=True)
            FailureConverter.default.to_failure(readable, payload_converter, failure)
        else:
            super().to_failure(exception, payload_converter, failure)

    def from_failure(self, failure: Failure, payload_converter: PayloadConverter) -> BaseException:
        """Convert a failure, without the details of a cancellation.

        The server adds unencrypted details when it cancels an activity that has not started. Rejecting them would
        fail the workflow before it can compensate.
        """
        if failure.canceled_failure_info.HasField("details"):
            failure = copy.deepcopy(failure)
            failure.canceled_failure_info.ClearField("details")
        return super().from_failure(failure, payload_converter)
