"""The modules that the fork server imports before it forks a node."""

import gc

import anyio._backends._asyncio  # noqa: F401
import git  # noqa: F401

import api.app  # noqa: F401
import iarnet.analysis.ecosystems.detector_registry
import iarnet.analysis.engine
import iarnet.cli.commands.node
import iarnet.cli.main
import iarnet.store.alembic_runner  # noqa: F401
import tests.support.node.node_fork  # noqa: F401
from iarnet.runtime import gc_tuning

# Garbage collection touches every object, which would defeat copy-on-write after the fork.
gc.collect()
gc_tuning.freeze_and_enable_gc()
