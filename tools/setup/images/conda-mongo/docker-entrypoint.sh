#!/bin/sh
# Reproduces from the official image: the first user, and options that begin with a dash.
set -e
case "$1" in -*) set -- mongod "$@" ;; esac
[ "$1" = mongod ] || exec "$@"
shift
secured=""
if [ -n "$MONGO_INITDB_ROOT_USERNAME" ]; then
  secured=--auth
  if [ ! -e /data/db/.ready ]; then
    # Use a private port until authentication is set up.
    mongod --dbpath /data/db --bind_ip 127.0.0.1 --port 27018 &
    mongosh --quiet 'mongodb://127.0.0.1:27018/admin?serverSelectionTimeoutMS=120000' --eval 'db.createUser({
      user: process.env.MONGO_INITDB_ROOT_USERNAME, pwd: process.env.MONGO_INITDB_ROOT_PASSWORD, roles: ["root"]})'
    kill $! && wait || true
    touch /data/db/.ready
  fi
fi
exec mongod --dbpath /data/db --bind_ip_all $secured "$@"
