"""Entry point of the `iarnet` command."""

import gc
import os
import sys
from collections.abc import Callable

from iarnet.runtime import gc_tuning


def main() -> None:
    """Run the command line, with garbage collection disabled during imports.

    Imported objects live until exit, and scanning them would take a fifth of a short command's run time.
    """
    gc.disable()
    run = _load_program(sys.argv[1:])
    gc_tuning.freeze_and_enable_gc()
    run()


def _load_program(arguments: list[str]) -> Callable[[], None]:
    """Load the parser, except for a plain `status [APP]`, which people and scripts repeat (decision 0206)."""
    if arguments[:1] != ["status"] or len(arguments) > 2 or arguments[-1][:1] in ("", "-"):
        from iarnet.cli.main import main as run

        return run
    from iarnet.cli.commands.apps import show_status
    from iarnet.cli.program import run_program, run_with_defaults

    return lambda: run_program(lambda: run_with_defaults(show_status, *arguments[1:]))


if __name__ == "__main__":
    # `python -m` searches the working directory first, where a repository's `yaml.py` would replace the library.
    if sys.path[0] == os.getcwd() != os.path.dirname(os.path.dirname(__file__)):
        del sys.path[0]
    main()
