"""Input and result types of the `doctor` checks."""

import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from iarnet.config.settings import Settings
from iarnet.models.base import Value

CheckState = Literal["ok", "warn", "fail"]
CHECK_TIMEOUT_S = 5.0


class DoctorCheckResult(Value):
    """Result of one check. `fix` says what to do if `state` is not `ok`."""

    name: str
    state: CheckState
    message: str
    fix: str = ""


@dataclass(frozen=True)
class DoctorCheckContext:
    """Input of the checks. `running` is true if a node responds at the configured address and so holds its ports."""

    settings: Settings
    environ: Mapping[str, str]
    running: bool
    now: Callable[[], float] = time.time
    config_files: tuple[Path, ...] = ()
