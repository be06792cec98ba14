"""Exit reasons extracted from the tails of real logs."""

import pytest

from iarnet.monitoring.exit_reason import find_exit_reason

GUNICORN = """
[2026-12-20 18:17:06 +0000] [8] [ERROR] Exception in worker process
Traceback (most recent call last):
  File "/usr/local/lib/python3.11/site-packages/gunicorn/util.py", line 420, in import_app
    mod = importlib.import_module(module)
          ^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^
  File "/app/app.py", line 2, in <module>
    import psycopg
ModuleNotFoundError: No module named 'psycopg'
No module named 'psycopg'
[2026-12-20 18:17:06 +0000] [8] [INFO] Worker exiting (pid: 8)
[2026-12-20 18:17:06 +0000] [1] [ERROR] Worker (pid:8) exited with code 3.
[2026-12-20 18:17:06 +0000] [1] [ERROR] Shutting down: Master
[2026-12-20 18:17:06 +0000] [1] [ERROR] Reason: Worker failed to boot.
"""
SYNTAX = """
  File "/app/app.py", line 15
    def index(:
              ^
SyntaxError: invalid syntax
"""
SQLALCHEMY = """
    return self.loaded_dbapi.connect(*cargs, **cparams)  # type: ignore[no-any-return]  # NOQA: E501
           ^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^^
sqlalchemy.exc.OperationalError: (sqlite3.OperationalError) unable to open database file
(Background on this error at: https://sqlalche.me/e/21/e3q8)
"""
DJANGO = """
  File "/usr/local/lib/python3.12/site-packages/django/conf/__init__.py", line 190, in __init__
    raise ImproperlyConfigured("The SECRET_KEY setting must not be empty.")
django.core.exceptions.ImproperlyConfigured: The SECRET_KEY setting must not be empty.
"""
NODE = """
node:internal/modules/cjs/loader:1210
  throw err;
  ^

Error: Cannot find module 'express'
Require stack:
- /app/server.js
    at Module._resolveFilename (node:internal/modules/cjs/loader:1207:15) {
  code: 'MODULE_NOT_FOUND',
  requireStack: [ '/app/server.js' ]
}

Node.js v20.20.2
"""
NODE_SYNTAX = """
/app/server.js:1
const a = ;
          ^

SyntaxError: Unexpected token ';'
    at wrapSafe (node:internal/modules/cjs/loader:1464:18)
"""
ESM = """
Error [ERR_MODULE_NOT_FOUND]: Cannot find package 'express' imported from /app/server.mjs
    at packageResolve (node:internal/modules/esm/resolve:873:9) {
  code: 'ERR_MODULE_NOT_FOUND'
}

Node.js v20.20.2
"""
GO = """
panic: assignment to entry in nil map

goroutine 1 [running]:
main.main()
	/src/main.go:3 +0x5f
"""
JAVA = """
Exception in thread "main" java.lang.IllegalStateException: no database
	at A.main(A.java:1)
Caused by: java.net.ConnectException: Connection refused
	at A.main(A.java:1)
"""
RUBY = """
<internal:/usr/lib/ruby/3.3.0/rubygems/core.rb>:136:in `require': cannot load such file -- sinatra (LoadError)
	from app.rb:1:in `<main>'
"""
PHP = """
PHP Fatal error:  Uncaught Error: Call to undefined function foo() in /app/index.php:1
Stack trace:
#0 {main}
  thrown in /app/index.php on line 1
"""
POSTGRES = """
2026-12-20 18:16:40.120 UTC [1] LOG:  starting PostgreSQL 15.8
2026-12-20 18:16:40.124 UTC [1] FATAL:  data directory "/var/lib/postgresql/data" has wrong ownership
2026-12-20 18:16:40.124 UTC [1] HINT:  The server must be started by the user that owns the data directory.
"""
NGINX = '2026/12/20 18:16:40 [emerg] 1#1: host not found in upstream "api" in /etc/nginx/conf.d/default.conf:1'


@pytest.mark.parametrize(
    ("log", "why"),
    [
        (GUNICORN, "ModuleNotFoundError: No module named 'psycopg'"),
        (SYNTAX, "SyntaxError: invalid syntax (/app/app.py:15)"),
        (SQLALCHEMY, "sqlalchemy.exc.OperationalError: (sqlite3.OperationalError) unable to open database file"),
        (DJANGO, "django.core.exceptions.ImproperlyConfigured: The SECRET_KEY setting must not be empty."),
        (NODE, "Error: Cannot find module 'express'"),
        (NODE_SYNTAX, "SyntaxError: Unexpected token ';' (/app/server.js:1)"),
        (ESM, "Error [ERR_MODULE_NOT_FOUND]: Cannot find package 'express' imported from /app/server.mjs"),
        (GO, "panic: assignment to entry in nil map"),
        (JAVA, "java.net.ConnectException: Connection refused"),
        (RUBY, "cannot load such file -- sinatra (LoadError)"),
        (PHP, "PHP Fatal error: Uncaught Error: Call to undefined function foo() in /app/index.php:1"),
        (POSTGRES, 'data directory "/var/lib/postgresql/data" has wrong ownership'),
        (NGINX, 'host not found in upstream "api" in /etc/nginx/conf.d/default.conf:1'),
        ("fatal: not a git repository", "not a git repository"),
        (
            'INFO:     Started\nERROR:    Error loading ASGI app. Could not import module "main".',
            'Error loading ASGI app. Could not import module "main".',
        ),
        ("2026/12/20 18:16:30 dial tcp 127.0.0.1:5432: connect: connection refused", ""),
        ("Listening on 8080\n0 errors, 2 warnings\nbye", ""),
        ("", ""),
    ],
)
def test_finds_exit_reason(log: str, why: str) -> None:
    assert find_exit_reason(log.splitlines()) == why


@pytest.mark.timeout(10)
@pytest.mark.parametrize("text", ["a", "a.", "a:1:in ", "error", " ", "Error: "])
def test_long_lines_are_matched_quickly(text: str) -> None:
    assert len(find_exit_reason([text * (2000 // len(text))] * 300)) <= 300
