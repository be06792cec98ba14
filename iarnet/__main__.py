"""The program `iarnet`, as it is started."""

import gc

from iarnet.runtime import gc_tuning


def main() -> None:
    """What an import makes stays until the end: to look for garbage among it takes a fifth of a short command."""
    gc.disable()
    from iarnet.cli.main import main as run

    gc_tuning.settle()
    run()


if __name__ == "__main__":
    main()
