"""Which written files count as data, and which directories are proposed for them."""

import pytest

from iarnet.providers.written_paths import classify_files, is_data, is_ignored, select_directories


@pytest.mark.parametrize(
    "path",
    [
        "/etc/passwd",
        *("/tmp/a", "/run/secrets/key", "/etc/nginx/conf.d/default.conf", "/app/__pycache__/a.pyc", "/app/a.pid"),
        *("/root/.npm/_logs/a", "/app/.next/cache/a", "/rails/tmp/pids/a", "/app/log/a", "/root/.bash_history"),
    ],
)
def test_noise_is_not_data_unless_requested(path: str) -> None:
    assert not is_data(path)
    assert is_data(path, ["/" + path.split("/")[1]])


@pytest.mark.parametrize(
    "path",
    [
        "/app/blog/a",
        "/app/templates/a",
        "/usr/src/app/db.json",
        "/app/etc/a",
        "/runs/a",
        "/etc/pihole/gravity.db",
        "/var/lib/a/b",
    ],
)
def test_similar_names_are_data(path: str) -> None:
    assert is_data(path)


def test_write_ahead_log_is_saved_with_its_database() -> None:
    assert not is_ignored("/app/leveldb/000003.log")


@pytest.mark.parametrize(
    ("files", "directories"),
    [
        (["/app/uploads/ann/a"], ("/app/uploads",)),
        (["/app/scans/2026/12/a"], ("/app/scans",)),
        (["/app/db.sqlite", "/app/scans/a"], ("/app",)),
        (["/dump.rdb", "/srv/a"], ("/", "/srv")),
        ([f"/app/users/user{n}/a" for n in range(500)], ("/app/users",)),
        (["/app/scans/\x1b[2J/a"], ("/app/scans",)),
    ],
)
def test_proposes_directories_that_hold_later_files(files: list[str], directories: tuple[str, ...]) -> None:
    assert select_directories(files) == directories


@pytest.mark.parametrize(
    ("path", "header", "locations"),
    [
        ("/app/wblog.db", b"", {"/app/wblog.db": "/app"}),
        ("/app/db/shop.mv.db", b"", {"/app/db/shop.mv.db": "/app/db"}),
        ("/app/state", b"SQLite format 3\0", {"/app/state": "/app"}),
        ("/app/state", bytes(16) + (0xED0CDAED).to_bytes(4, "little"), {"/app/state": "/app"}),
        ("/app/data/main.sqlite", b"", {"/app/data": "/app/data"}),
        ("/app/dist/user_uploads/2026/a.png", b"", {"/app/dist/user_uploads": "/app/dist/user_uploads"}),
        ("/app/state", b"text", {}),
        ("/app/build/static/media/logo.png", b"", {}),
        ("/root/.pki/nssdb/cert9.db", b"", {}),
        ("/main.db", b"", {}),
        ("/var/lib/main.db", b"", {}),
    ],
)
def test_databases_and_uploads_are_evident_data(path: str, header: bytes, locations: dict[str, str]) -> None:
    data, others = classify_files({path: 4096, f"{path}-wal": 100}, lambda _: header)
    assert (data.locations, bool(others)) == (locations, not locations)
