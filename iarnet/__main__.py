"""Entry point of the `iarnet` command."""

import gc

from iarnet.runtime import gc_tuning


def main() -> None:
    """Run the command line, with garbage collection disabled during imports.

    Imported objects live until exit, and scanning them would take a fifth of a short command's run time.
    """
    gc.disable()
    from iarnet.cli.main import main as run

    gc_tuning.freeze_and_enable_gc()
    run()


if __name__ == "__main__":
    main()
