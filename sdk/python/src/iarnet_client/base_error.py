"""The base class of the generated error classes."""

from collections.abc import Sequence


class IarnetError(Exception):
    """An error of a node, or of the connection to it.

    Attributes:
        code: The stable error code, such as `Forbidden`. It is the name of the class, if this package has one.
        message: What went wrong.
        where: The location of the problem, such as a field, a file or an address.
        hint: What to do next.
        status: The HTTP status, or 0 if the error is not that of a response.
        component: The affected component, if any.
        log: The last lines of relevant output.
    """

    def __init__(
        self,
        message: str,
        *,
        code: str = "",
        where: str = "",
        hint: str = "",
        status: int = 0,
        component: str = "",
        log: Sequence[str] = (),
    ) -> None:
        super().__init__(message)
        self.code = code or type(self).__name__
        self.message = message
        self.where = where
        self.hint = hint
        self.status = status
        self.component = component
        self.log = tuple(log)

    def __str__(self) -> str:
        where = f"({self.where})" if self.where else ""
        return " ".join(filter(None, (f"{self.code}:", self.message, where, self.hint)))
