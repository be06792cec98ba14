"""Signing, checking, sealing and opening of control records."""

import hashlib
import zlib
from base64 import b64decode, b64encode

from iarnet.errors import Forbidden, InvalidInput, PayloadTooLarge, Unauthorized
from iarnet.models.control import MAX_SEALED_CHARS, AppState, ControlClaim, ControlRecord
from iarnet.network.base import SealingCredentials
from iarnet.network.compatibility import (
    VERSION_HINT,
    encode_request,
    parse_request,
)
from iarnet.planning.desired_state import find_promoted_image_app

_MAX_STATE_BYTES = 32 * 1024 * 1024
_HINT = "Check the node that sent the record."


def sign_record(credentials: SealingCredentials, claim: ControlClaim, state: AppState | None) -> ControlRecord:
    """Seal the state for the admin nodes, and sign the claim with its digest. Raises `PayloadTooLarge`."""
    sealed = ""
    if state:
        data = zlib.compress(encode_request(state))
        sealed = b64encode(credentials.seal(data, _derive_context(claim))).decode()
    if len(sealed) > MAX_SEALED_CHARS:
        message = f"The state of {claim.app} is too large to be kept by its owners, so it cannot be adopted."
        raise PayloadTooLarge(message, where=claim.app, hint="Make its files, variables and code edits smaller.")
    return sign_sealed_record(credentials, claim, sealed)


def sign_sealed_record(credentials: SealingCredentials, claim: ControlClaim, sealed: str) -> ControlRecord:
    """Sign a claim with the digest of a state that its controller has already sealed."""
    claim = claim.model_copy(update={"state_digest": _hash(sealed)})
    return ControlRecord(
        claim=claim,
        certificate=b64encode(credentials.certificate).decode(),
        signature=b64encode(credentials.sign(_encode_claim(claim))).decode(),
        sealed_state=sealed,
    )


def verify_record(credentials: SealingCredentials, record: ControlRecord, *, allow_retired: bool = False) -> None:
    """Check that the controller in the claim signed the record, and that it may control the application.

    A lost controller may have been revoked, or its certificate may have expired, so neither is checked.
    `allow_retired` also accepts a controller that a rotation of the CA has excluded.

    Raises:
        Unauthorized: The record is forged or altered.
        Forbidden: The signer is neither the application's origin nor an admin node.
    """
    claim = record.claim
    try:
        signer = credentials.verify(
            b64decode(record.certificate),
            _encode_claim(claim),
            b64decode(record.signature),
            allow_retired=allow_retired,
        )
    except ValueError:
        raise Unauthorized(f"The control record of {claim.app} is malformed.", where=claim.app, hint=_HINT) from None
    if (signer.id, signer.name) != (claim.controller_id, claim.controller_name):
        raise Unauthorized(f"The controller of {claim.app} did not sign its record.", where=claim.app, hint=_HINT)
    if record.sealed_state and _hash(record.sealed_state) != claim.state_digest:
        raise Unauthorized(f"The state in the record of {claim.app} was altered.", where=claim.app, hint=_HINT)
    if not (signer.admin if claim.epoch else (signer.id, signer.name) == (claim.origin_id, claim.origin_name)):
        message = f"Node {signer.name} is not an admin node, so it cannot adopt {claim.app}."
        raise Forbidden(message, where=signer.name, hint="Run `iarnet apps adopt` on an admin node.")


def open_record(credentials: SealingCredentials, record: ControlRecord) -> AppState:
    """Decrypt the state in a verified record.

    Raises:
        Forbidden: This node is not an admin node.
        Unauthorized: The state was sealed for another claim.
        InvalidInput: The state is malformed or too new, describes another application, or builds another's image.
    """
    app = record.claim.app
    try:
        data = credentials.unseal(b64decode(record.sealed_state), _derive_context(record.claim))
        document = zlib.decompressobj().decompress(data, _MAX_STATE_BYTES)
    except (ValueError, zlib.error):
        raise InvalidInput(f"The recorded state of {app} is malformed.", where=app, hint=VERSION_HINT) from None
    state = parse_request(AppState, document, f"The recorded state of {app}")
    instances = (part for each in state.instances for part in (each.spec, each.instance))
    parts = (state.revision, *state.sources, *instances, *state.volumes, *state.services, *state.endpoints)
    if {state.app.name, (state.resource or state.app).name, *(part.app for part in parts)} != {app}:
        raise InvalidInput(f"The recorded state of {app} describes another application.", where=app, hint=_HINT)
    # A promotion lets an application run another one's images, and could name those of the adopter.
    promoted = (find_promoted_image_app(state.revision, name) for name in state.revision.images)
    if any(promoted) or any(each.spec.image_app for each in state.instances):
        hint = "Deploy it anew on this node. Its environments are known only to the lost controller."
        raise InvalidInput(f"{app} runs images that were promoted from another application.", where=app, hint=hint)
    # A build replaces any image of that name on the adopter's engine.
    built = (state.revision.images.get(each.name, "") for each in state.revision.components if each.build)
    if not all(image.startswith(f"iarnet/{app}:") for image in built):
        message = f"The recorded state of {app} builds an image that is not its own."
        raise InvalidInput(message, where=app, hint=_HINT)
    return state


def _encode_claim(claim: ControlClaim) -> bytes:
    return b"iarnet control claim\n" + claim.model_dump_json(exclude_defaults=True).encode()


def _derive_context(claim: ControlClaim) -> bytes:
    """Bind a sealed state to its signer, so that an owner cannot pass off another's secrets as its own."""
    return "\n".join(("iarnet control state", claim.origin_id, claim.app, claim.controller_id)).encode()


def _hash(sealed: str) -> str:
    return hashlib.sha256(sealed.encode()).hexdigest()
