"""Process exit codes. They are documented in `docs/cli.md`."""

from iarnet import errors

(
    EXIT_OK,
    EXIT_FAILED,
    EXIT_USAGE,
    EXIT_REJECTED,
    EXIT_NOT_FOUND,
    EXIT_CONFLICT,
    EXIT_UNREACHABLE,
    EXIT_CANCELLED,
    EXIT_INTERRUPTED,
) = 0, 1, 2, 3, 4, 5, 6, 7, 130

# Commands that exit with a task's code report everything else as timeout(1), `docker run` and shells do.
EXIT_TASK_TIMED_OUT, EXIT_TASK_ERROR, EXIT_BROKEN_PIPE, EXIT_TASK_STOPPED = 124, 125, 141, 143

_EXIT_CODES: tuple[tuple[type[errors.IarnetError], int], ...] = (
    (errors.NodeUnreachable, EXIT_UNREACHABLE),
    (errors.Cancelled, EXIT_CANCELLED),
    (errors.NotFound, EXIT_NOT_FOUND),
    (errors.RepositoryNotFound, EXIT_NOT_FOUND),
    (errors.RefNotFound, EXIT_NOT_FOUND),
    (errors.BadRequest, EXIT_REJECTED),
    (errors.Unauthorized, EXIT_REJECTED),
    (errors.Forbidden, EXIT_REJECTED),
    (errors.TooManyRequests, EXIT_REJECTED),
    (errors.AccessDenied, EXIT_REJECTED),
    (errors.Conflict, EXIT_CONFLICT),
)


def exit_code_for(error: errors.IarnetError) -> int:
    """Return the exit code for an error."""
    return next((code for kind, code in _EXIT_CODES if isinstance(error, kind)), EXIT_FAILED)
