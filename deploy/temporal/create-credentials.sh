#!/bin/sh
# Create PostgreSQL's password and Temporal's certificates in the given directory, unless they exist.
set -eu
cd "$1"
umask 077

[ -s postgres-password ] || openssl rand -hex 32 > postgres-password
printf '*:*:*:iarnet:%s\n' "$(cat postgres-password)" > pgpass

# Usage: issue NAME [OPTION...]
issue() {
  name=$1
  shift
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 3650 -config /dev/null \
    -subj "/CN=IARNet Temporal $name" -keyout "$name.key" -out "$name.pem" "$@"
}

if [ ! -s client.pem ]; then
  issue ca -addext basicConstraints=critical,CA:TRUE -addext keyUsage=critical,keyCertSign
  # Temporal's services are also each other's clients.
  issue server -CA ca.pem -CAkey ca.key -addext extendedKeyUsage=serverAuth,clientAuth \
    -addext subjectAltName=DNS:temporal
  issue client -CA ca.pem -CAkey ca.key -addext extendedKeyUsage=clientAuth
fi
rm -f ca.key

# PostgreSQL and Temporal run as different users, Temporal as 1000. On the host, only root can open a volume.
chmod 644 postgres-password
[ "$(id -u)" != 0 ] || chown 1000 ca.pem server.pem server.key
