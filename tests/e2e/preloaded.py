"""What a node imports, at once or in time."""

import gc

import anyio._backends._asyncio  # noqa: F401
import git  # noqa: F401

import api.app  # noqa: F401
import iarnet.analysis.ecosystems.catalog
import iarnet.analysis.engine
import iarnet.cli.main
import iarnet.store.alembic_runner  # noqa: F401
import tests.e2e.forked  # noqa: F401
import workers.node
import workers.wiring.local_envoy  # noqa: F401
from iarnet.runtime import gc_tuning

# A search for garbage touches all that it looks at, and what is touched is copied for the new process.
gc.collect()
gc_tuning.settle()
