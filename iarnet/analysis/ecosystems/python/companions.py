"""What a package of one version needs of its neighbours, which nobody knew when it was published."""

from collections.abc import Iterable

from packaging.utils import canonicalize_name

from iarnet.analysis.ecosystems.python.wheels import asked, pinned

_UNTIL = (  # a package, the version that goes with the newest neighbours, and what older ones need
    ("anthropic", "0.40", ("httpx<0.28",)),
    ("flask", "2.0", ("itsdangerous<2.1", "jinja2<3.1", "markupsafe<2.1", "werkzeug<2.1")),
    ("flask", "2.3", ("werkzeug<3",)),
    ("flask-login", "0.6.3", ("werkzeug<3",)),
    ("flask-sqlalchemy", "3.0", ("flask<2.3", "sqlalchemy<2", "werkzeug<3")),
    ("gradio", "5.0", ("huggingface-hub<1",)),
    ("groq", "0.13", ("httpx<0.28",)),
    ("gunicorn", "21.0", ("setuptools<80",)),
    ("matplotlib", "3.8.4", ("numpy<2",)),
    ("openai", "1.55.3", ("httpx<0.28",)),
    ("opencv-python", "4.10", ("numpy<2",)),
    ("pandas", "2.2.2", ("numpy<2",)),
    ("scikit-learn", "1.4.2", ("numpy<2",)),
    ("scipy", "1.13", ("numpy<2",)),
    ("sentence-transformers", "2.3", ("huggingface-hub<0.26",)),
    ("streamlit", "1.10", ("protobuf<3.21",)),
    ("streamlit", "1.23", ("altair<5",)),
    ("tensorflow", "2.9.1", ("protobuf<3.21",)),
    ("torch", "2.3", ("numpy<2",)),
)


def companions(lines: Iterable[str]) -> tuple[str, ...]:
    """Requirements to add to `lines`; none for a package of which they ask for certain versions themselves."""
    wishes = [wish for line in lines if (wish := asked(line))]
    settled = {canonicalize_name(wish.name) for wish in wishes if wish.specifier}
    found: dict[str, str] = {}
    for name, first, needs in _UNTIL:
        if any(pinned(wish, name, first) for wish in wishes):
            found = {need.split("<")[0]: need for need in needs} | found
    return tuple(need for name, need in sorted(found.items()) if name not in settled)
