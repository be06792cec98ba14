"""What it means to try a change again. Pure."""

from iarnet.models.workflow_io import ChangeRequest


def remembered(request: ChangeRequest) -> ChangeRequest:
    """What is needed of it later. An old revision does not know its settings; the newest state has them, unless they
    were refused or cancelled."""
    return request if request.revision else request.model_copy(update={"settings": {}, "secrets": {}})


def again(before: ChangeRequest, now: ChangeRequest) -> ChangeRequest:
    """`now`, a retry or a fork, with what it leaves open as is `remembered` of the change `before`: the revision, the
    components, what happens on failure. A component of which something is set is no longer left out."""
    given = {*now.settings, *now.secrets}
    named = sorted({key.partition(".")[0] for key in given})

    def carried(old: dict[str, str], new: dict[str, str]) -> dict[str, str]:
        return {k: v for k, v in old.items() if k not in given} | new

    return now.model_copy(
        update={
            "revision": before.revision,
            "components": tuple(dict.fromkeys((*before.components, *named))) if before.components else (),
            "settings": carried(before.settings, now.settings),
            "secrets": carried(before.secrets, now.secrets),
            "on_failure": before.on_failure if now.on_failure == "auto" else now.on_failure,
        }
    )
