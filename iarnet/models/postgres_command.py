"""The command of the PostgreSQL servers that IARNet provides: inferred databases and managed resources."""

_STEPS = (
    'if [ -n "$IARNET_RESTORE_FILES" ] && [ ! -s "$PGDATA/PG_VERSION" ];',
    'then echo "The backup has no database in $PGDATA. It may be of another major version." >&2; exit 1; fi;',
    # The volume of a former member of a replicated resource. See `iarnet_member/volume.py`.
    'if [ -e "$PGDATA.member/replicated" ]; then if [ ! -e "$PGDATA/global/pg_control" ];',
    'then echo "This replica has no complete copy of the database." >&2; exit 1; fi;',
    'rm -rf "$PGDATA/standby.signal" "$PGDATA"/pg_replslot/member_* "$PGDATA.member/replicated";',
    'sync "$PGDATA.member"; fi;',
    # Outside the data directory, the key is in no volume or backup. The one in Debian's images is public.
    "tls=/var/run/postgresql/tls; rm -rf $tls;",
    # Options outrank configuration files, so a server with its own TLS settings gets none.
    'if [ -e "$PGDATA/server.key" ] || grep -Eqs "^ *ssl(_key_file)?[ =]" "$PGDATA"/*.conf "$PGDATA"/*/*.conf;',
    "then :;",
    "elif mkdir -m 700 $tls && openssl req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -days 3650",
    "-subj /CN=postgres -keyout $tls/key -out $tls/cert 2> /dev/null && chmod 600 $tls/key",
    '&& { [ "$(id -u)" != 0 ] || chown -R postgres $tls; };',
    "then set -- -c ssl=on -c ssl_cert_file=$tls/cert -c ssl_key_file=$tls/key;",
    'else echo "TLS is off: openssl is missing or failed. Use a Debian variant of the image." >&2; fi;',
    'set -f; for parameter in $POSTGRES_PARAMETERS; do set -- "$@" -c "$parameter"; done;',
    'exec docker-entrypoint.sh postgres "$@"',
)

POSTGRES_COMMAND = ("/bin/sh", "-c", " ".join(_STEPS))
"""Starts the official image with a new self-signed certificate, so that it accepts TLS and plain connections.

`POSTGRES_PARAMETERS` holds further server parameters, separated by spaces. See "Secure TCP/IP Connections with SSL"
in the PostgreSQL manual for the owner and the mode of the key.
"""
