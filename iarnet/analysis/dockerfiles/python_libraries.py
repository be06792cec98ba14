"""Distribution packages by Python package: what it takes to compile it, and to use it."""

from collections.abc import Set

_PICTURES = ((), ("libgl1", "libglib2.0-0"))
_SOUND = ((), ("ffmpeg",))
_DLIB = (("cmake", "g++", "make"), ())

_LIBRARIES: dict[str, tuple[tuple[str, ...], tuple[str, ...]]] = {
    "cairosvg": ((), ("libcairo2",)),
    "camelot-py": ((), ("ghostscript", "libgl1", "libglib2.0-0")),
    "deepface": _PICTURES,
    "discord-py[voice]": ((), ("ffmpeg", "libopus0")),
    "dlib": _DLIB,
    "face-recognition": _DLIB,
    "ffmpeg": _SOUND,
    "ffmpeg-python": _SOUND,
    "graphviz": ((), ("graphviz",)),
    "lightgbm": ((), ("libgomp1",)),
    "mediapipe": ((), ("libegl1", "libgl1", "libgles2", "libglib2.0-0")),
    "moviepy": _SOUND,
    "mysqlclient": (("gcc", "libc6-dev", "pkg-config", "default-libmysqlclient-dev"), ("libmariadb3",)),
    "openai-whisper": _SOUND,
    "opencv-contrib-python": _PICTURES,
    "opencv-python": _PICTURES,
    "paddleocr": _PICTURES,
    "pdf2image": ((), ("poppler-utils",)),
    "psycopg": ((), ("libpq5",)),
    "psycopg2": (("gcc", "libc6-dev", "libpq-dev"), ("libpq5",)),
    "psycopg[c]": (("gcc", "libc6-dev", "libpq-dev"), ("libpq5",)),
    "pycairo": (("gcc", "libc6-dev", "pkg-config", "libcairo2-dev"), ("libcairo2",)),
    "pydub": _SOUND,
    "pyodbc": ((), ("unixodbc",)),
    "pytesseract": ((), ("tesseract-ocr",)),
    "python-ldap": (("gcc", "libc6-dev", "libldap2-dev", "libsasl2-dev"), ("libldap-common", "libsasl2-2")),
    "python-magic": ((), ("libmagic1",)),
    "pyzbar": ((), ("libzbar0",)),
    "tabula-py": ((), ("default-jre-headless",)),
    "ultralytics": _PICTURES,
    "unstructured": ((), ("libmagic1", "poppler-utils", "tesseract-ocr")),
    "uwsgi": (("gcc", "libc6-dev"), ()),
    "weasyprint": ((), ("libpango-1.0-0", "libpangoft2-1.0-0", "libharfbuzz-subset0")),
    "youtube-dl": ((), ("ffmpeg", "libopus0")),
    "yt-dlp": ((), ("ffmpeg", "libopus0")),
}


def libraries(dependencies: Set[str]) -> tuple[set[str], set[str]]:
    """Those for the stage that compiles, and those for the image that runs."""
    bundled = {"psycopg"} if dependencies & {"psycopg[binary]", "psycopg-binary"} else set()
    pairs = [_LIBRARIES[name] for name in (dependencies - bundled) & _LIBRARIES.keys()]
    return {package for needs, _ in pairs for package in needs}, {package for _, uses in pairs for package in uses}
