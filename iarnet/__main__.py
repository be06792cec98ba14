"""The program `iarnet`, as it is started."""

import gc

from iarnet import garbage


def main() -> None:
    """What an import makes stays until the end: to look for garbage among it takes a fifth of a short command."""
    gc.disable()
    from iarnet.cli.main import main as run

    garbage.settle()
    run()


if __name__ == "__main__":
    main()
