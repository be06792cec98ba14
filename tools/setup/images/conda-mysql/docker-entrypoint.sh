#!/bin/bash
# Reproduces from the official image: its user, its variables, and SQL files in its initdb.d folder.
set -eo pipefail
shopt -s nullglob

[ "${1:0:1}" != - ] || set -- mysqld "$@"
[ "$1" = mysqld ] || exec "$@"

if [ "$(id -u)" = 0 ]; then
  find /var/lib/mysql \! -user mysql -exec chown mysql '{}' +
  exec setpriv --reuid mysql --regid mysql --clear-groups -- "$0" "$@"
fi

quote() { printf "'%s'" "$(sed "s/\\\\/\\\\\\\\/g; s/'/''/g" <<< "$1")"; }

initialize() {
  local root=$MYSQL_ROOT_PASSWORD
  [ -z "$MYSQL_RANDOM_ROOT_PASSWORD" ] || root=$(head -c 24 /dev/urandom | base64)
  if [ -z "$root$MYSQL_ALLOW_EMPTY_PASSWORD" ]; then
    echo 'Error: Database is uninitialized and no root password is specified. Set MYSQL_ROOT_PASSWORD.' >&2
    exit 1
  fi
  mysqld --initialize-insecure
  # Open no port until initialization is complete.
  mysqld --skip-networking --socket=/tmp/initialize.sock &
  local server=$! sql=(mysql --socket=/tmp/initialize.sock --user=root)
  until "${sql[@]}" -e 'DO 1' 2> /dev/null; do kill -0 "$server"; sleep 0.5; done
  [ -z "$MYSQL_DATABASE" ] || "${sql[@]}" <<< "CREATE DATABASE \`$MYSQL_DATABASE\`;"
  if [ -n "$MYSQL_USER" ]; then
    "${sql[@]}" <<< "CREATE USER $(quote "$MYSQL_USER") IDENTIFIED BY $(quote "$MYSQL_PASSWORD");"
    [ -z "$MYSQL_DATABASE" ] || "${sql[@]}" <<< "GRANT ALL ON \`$MYSQL_DATABASE\`.* TO $(quote "$MYSQL_USER");"
  fi
  for file in /docker-entrypoint-initdb.d/*.sql; do "${sql[@]}" ${MYSQL_DATABASE:+"$MYSQL_DATABASE"} < "$file"; done
  # Last, because these statements change how root logs in.
  "${sql[@]}" <<< "CREATE USER root IDENTIFIED BY $(quote "$root"); GRANT ALL ON *.* TO root WITH GRANT OPTION;
    ALTER USER root@localhost IDENTIFIED BY $(quote "$root");"
  kill "$server" && wait "$server"
}

[ -d /var/lib/mysql/mysql ] || initialize
exec "$@"
