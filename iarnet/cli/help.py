"""Plain-text `--help` formatting: commands grouped by section, and usage without Typer's type annotations."""

import re
from collections.abc import Mapping, Sequence
from typing import Any

from typer.core import TyperArgument, TyperCommand, TyperGroup

# Typer appends numeric ranges to an option's help: `[x>=1]`, `[default: 200; 0<=x<=10000]`.
_RANGE = r"(\d+<=)?x[<>]=\d+"
_RANGE_NOTE = re.compile(rf"; {_RANGE}|\s*\[{_RANGE}\]")


class PlainHelpCommand(TyperCommand):
    """Command whose help shows arguments in the conventional form, such as `ID [PATH]`."""

    def collect_usage_pieces(self, ctx: Any) -> list[str]:
        """Return the words of the usage line, with optional arguments in brackets."""
        words = [f"{a.metavar}" if a.required else f"[{a.metavar}]" for a in self._arguments()]
        needs_option = any("--app" in each.opts for each in self.params) and "[APP" not in "".join(words)
        return ["[OPTIONS]", *(["[-a APP]"] if needs_option else []), *words]

    def format_options(self, ctx: Any, formatter: Any) -> None:
        """List the arguments and options."""
        arguments = [(argument.metavar, argument.help or "") for argument in self._arguments()]
        records = [p.get_help_record(ctx) for p in self.get_params(ctx) if not isinstance(p, TyperArgument)]
        options = [(name, _RANGE_NOTE.sub("", text)) for name, text in filter(None, records)]
        for title, rows in (("Arguments", arguments), ("Options", options)):
            if rows:
                with formatter.section(title):
                    formatter.write_dl(rows)

    def _arguments(self) -> list[TyperArgument]:
        return [parameter for parameter in self.params if isinstance(parameter, TyperArgument)]


def format_command_sections(group: TyperGroup, sections: Mapping[str, Sequence[str]], formatter: Any) -> None:
    """Write each section's commands with the first line of their help, aligned across sections."""
    width = max(map(len, group.commands))
    for title, names in sections.items():
        with formatter.section(title):
            formatter.write_dl([(n.ljust(width), (group.commands[n].help or "").partition("\n")[0]) for n in names])
