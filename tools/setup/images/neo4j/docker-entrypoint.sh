#!/bin/sh
# Reproduces from the official image: its user, NEO4J_AUTH, and settings from variables such as NEO4J_server_x.
set -e
if [ "$(id -u)" = 0 ]; then
  chown -R neo4j:neo4j /data
  exec setpriv --reuid neo4j --regid neo4j --clear-groups -- "$0" "$@"
fi
[ "$1" = neo4j ] || exec "$@"

export NEO4J_CONF="$NEO4J_HOME/conf"
{
  echo server.default_listen_address=0.0.0.0
  # In a name, an underscore stands for a dot, and two stand for an underscore.
  env | sed -n '/^NEO4J_[a-z]/{s/^NEO4J_//; :dot; s/^\([^=]*\)_/\1./; t dot; :pair; s/^\([^=]*\)\.\./\1_/; t pair; p}'
} > "$NEO4J_CONF/neo4j.conf"
set -- java -XX:TieredStopAtLevel=1 -cp "$NEO4J_HOME/lib/*"
[ -z "$NEO4J_AUTH" ] || "$@" org.neo4j.cli.AdminTool dbms set-initial-password "${NEO4J_AUTH#neo4j/}"
exec "$@" org.neo4j.server.CommunityEntryPoint --home-dir="$NEO4J_HOME" --config-dir="$NEO4J_CONF" --console-mode
