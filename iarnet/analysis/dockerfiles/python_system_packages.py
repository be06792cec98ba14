"""The Debian packages that Python packages need at build time and at run time."""

from collections.abc import Set

_OPENCV = ((), ("libgl1", "libglib2.0-0"))
_FFMPEG = ((), ("ffmpeg",))
_MYSQL = (("gcc", "libc6-dev", "pkg-config", "default-libmysqlclient-dev"), ("libmariadb3",))
_PANGO = ((), ("libpango-1.0-0", "libpangoft2-1.0-0", "libharfbuzz-subset0"))
_DLIB = (("cmake", "g++", "make"), ())

_SYSTEM_PACKAGES: dict[str, tuple[tuple[str, ...], tuple[str, ...]]] = {
    "cairosvg": ((), ("libcairo2",)),
    "camelot-py": ((), ("ghostscript", "libgl1", "libglib2.0-0")),
    "deepface": _OPENCV,
    "discord-py[voice]": ((), ("ffmpeg", "libopus0")),
    "django-renderpdf": _PANGO,
    "django-weasyprint": _PANGO,
    "dlib": _DLIB,
    "face-recognition": _DLIB,
    "ffmpeg": _FFMPEG,
    "ffmpeg-python": _FFMPEG,
    "flask-mysqldb": _MYSQL,
    "flask-weasyprint": _PANGO,
    "graphviz": ((), ("graphviz",)),
    "lightgbm": ((), ("libgomp1",)),
    "mediapipe": ((), ("libegl1", "libgl1", "libgles2", "libglib2.0-0")),
    "moviepy": _FFMPEG,
    "mysqlclient": _MYSQL,
    "openai-whisper": _FFMPEG,
    "opencv-contrib-python": _OPENCV,
    "opencv-python": _OPENCV,
    "paddleocr": _OPENCV,
    "pdf2image": ((), ("poppler-utils",)),
    "psycopg": ((), ("libpq5",)),
    "psycopg2": (("gcc", "libc6-dev", "libpq-dev"), ("libpq5",)),
    "psycopg[c]": (("gcc", "libc6-dev", "libpq-dev"), ("libpq5",)),
    "pycairo": (("gcc", "libc6-dev", "pkg-config", "libcairo2-dev"), ("libcairo2",)),
    "pydub": _FFMPEG,
    "pyodbc": ((), ("unixodbc",)),
    "pytesseract": ((), ("tesseract-ocr",)),
    "python-ldap": (("gcc", "libc6-dev", "libldap2-dev", "libsasl2-dev"), ("libldap-common", "libsasl2-2")),
    "python-magic": ((), ("libmagic1",)),
    "pyzbar": ((), ("libzbar0",)),
    "tabula-py": ((), ("default-jre-headless",)),
    "ultralytics": _OPENCV,
    "unstructured": ((), ("libmagic1", "poppler-utils", "tesseract-ocr")),
    "uwsgi": (("gcc", "libc6-dev"), ()),
    "weasyprint": _PANGO,
    "youtube-dl": ((), ("ffmpeg", "libopus0")),
    "yt-dlp": ((), ("ffmpeg", "libopus0")),
}


def required_system_packages(dependencies: Set[str]) -> tuple[set[str], set[str]]:
    """Return the Debian packages that Python dependencies need, as (build stage, final image)."""
    bundled = {"psycopg"} if dependencies & {"psycopg[binary]", "psycopg-binary"} else set()
    pairs = [_SYSTEM_PACKAGES[name] for name in (dependencies - bundled) & _SYSTEM_PACKAGES.keys()]
    return {package for build_time, _ in pairs for package in build_time}, {
        package for _, run_time in pairs for package in run_time
    }
