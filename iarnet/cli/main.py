"""The `iarnet` CLI."""

from typer.main import get_command

from iarnet.cli.program import build_app, run_program

app = build_app()
_program = get_command(app)


def main() -> None:
    """Run the CLI."""
    run_program(_program)
