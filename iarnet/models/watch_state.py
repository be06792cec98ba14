"""State that the watch workflows carry across continue-as-new."""

from typing import Literal

from iarnet.models.base import AppName, Timestamp, Value
from iarnet.models.domains import CertificateKind
from iarnet.models.provider import ProviderEvent
from iarnet.models.traffic import DomainName
from iarnet.models.workflow_io import ChangeRequest


class AutoRestartHold(Value):
    """A change's notice to the health watch that it is executing a plan or, with `release`, that it has ended.

    A stop or deletion holds `all_instances`. A deployment holds those that its `held_instances` query returns. Held
    instances are not restarted. `is_failed_migration` asks the watch to try the change again later.
    """

    run_id: str
    all_instances: bool = False
    release: bool = False
    is_failed_migration: bool = False


class ProviderWatchState(Value):
    """State that `ProviderWatch` carries across continue-as-new."""

    provider_id: str
    home: str
    cursor: int = 0
    status: Literal["active", "unreachable"] = "active"


class RestartHistory(Value):
    """Recent restarts of one instance. `times` are Unix timestamps in seconds, oldest first."""

    instance: str
    times: tuple[float, ...] = ()
    crash_looping: bool = False


class HealthWatchState(Value):
    """State that `HealthWatch` carries across continue-as-new."""

    app: AppName
    holds: tuple[AutoRestartHold, ...] = ()
    restarts: tuple[RestartHistory, ...] = ()
    pending: tuple[ProviderEvent, ...] = ()
    lost: tuple[str, ...] = ()
    heal: ChangeRequest | None = None
    failed_migrations: int = 0
    retries_migration: bool = False


class CertificateWatchState(Value):
    """State that `CertificateWatch` carries across continue-as-new.

    Attributes:
        kind: How the current certificate was obtained; empty before the first one.
        failures: Failed attempts since then.
        retry_at: Earliest time of the next attempt.
        is_delegated: A cluster's cert-manager obtains the certificate, or did when the application last ran.
    """

    host: DomainName
    kind: CertificateKind | Literal[""] = ""
    failures: int = 0
    retry_at: Timestamp | None = None
    is_delegated: bool = False
