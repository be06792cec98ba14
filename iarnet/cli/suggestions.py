"""What people type who know other tools: docker, heroku, fly, kubectl."""

_WORDS = (
    ("apps", "list ls"),
    ("status", "ps get describe info inspect show open url"),
    ("status APP --revisions", "releases revisions history"),
    ("deploy URL", "run launch create apply push install"),
    ("deploy APP --set COMPONENT.env.NAME=VALUE", "env set"),
    ("exec APP COMPONENT COMMAND", "run shell ssh sh bash console attach"),
    ("logs APP --follow", "tail"),
    ("stop APP", "down kill pause"),
    ("delete APP", "remove rm destroy uninstall"),
    ("rollback APP", "undo revert"),
)


def meant(word: str) -> str:
    """`ps` -> "`iarnet status`"; empty for a word that nobody uses elsewhere."""
    return " or ".join(f"`iarnet {usage}`" for usage, words in _WORDS if word in words.split())
