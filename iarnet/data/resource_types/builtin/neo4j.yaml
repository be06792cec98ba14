name: neo4j
description: Neo4j Community Edition, a graph database.
settings:
  version:
    description: The tag of the image.
    default: "5.26"
    pattern: '\w[\w.-]{0,127}'
  memory:
    default: 1536Mi
  page_cache:
    description: The memory for caching the graph, which is part of `memory`.
    type: size
    default: 256Mi
component:
  image: "neo4j:{{version}}"
  # Neo4j takes a password from the environment only at its first start. If a rotation or a restore has changed it, a
  # temporary server without authentication sets it, as in "Recover admin user and password" in the Operations Manual.
  command:
    - sh
    - -ec
    - |
      digest=$(printf '%s' "$RESOURCE_PASSWORD" | sha256sum)
      if [ ! -e /data/databases/system ]; then
        rm -f /data/dbms/auth.ini
        export NEO4J_AUTH="neo4j/$RESOURCE_PASSWORD"
      elif [ "$digest" != "$(cat /data/password.sha256)" ]; then
        rm -f /data/password.sha256
        NEO4J_dbms_security_auth__enabled=false NEO4J_server_bolt_listen__address=127.0.0.1:17687 \
          /startup/docker-entrypoint.sh neo4j &
        server=$!
        # 4517 is the port in hexadecimal. Polling with cypher-shell would start a JVM each time.
        until grep -qs ':4517 0*:0000 0A' /proc/net/tcp /proc/net/tcp6; do kill -0 "$server"; sleep 0.2; done
        printf "CREATE OR REPLACE USER neo4j SET PASSWORD '%s' CHANGE NOT REQUIRED;\n" "$RESOURCE_PASSWORD" |
          cypher-shell --address bolt://127.0.0.1:17687 --database system --non-interactive
        kill "$server"
        wait "$server" || true
      fi
      printf '%s\n' "$digest" > /data/password.sha256
      exec /startup/docker-entrypoint.sh neo4j
  ports: [7687/tcp]
  env:
    # The entrypoint writes settings to a file, so these two must undo those of the temporary server.
    NEO4J_dbms_security_auth__enabled: "true"
    NEO4J_server_bolt_listen__address: 0.0.0.0:7687
    NEO4J_server_http_enabled: "false"
    NEO4J_dbms_usage__report_enabled: "false"
    NEO4J_server_memory_pagecache_size: "{{page_cache}}"
  secrets:
    RESOURCE_PASSWORD: password
  health:
    type: tcp
    port: 7687
    interval: 5s
    start_period: 5m
  volumes:
    data: /data
  capabilities: [CHOWN, DAC_OVERRIDE, FOWNER, SETGID, SETUID]
  stop_grace_period: 60s
binding:
  port: 7687
  env:
    NEO4J_URI: "bolt://{{host}}:{{port}}"
    NEO4J_USERNAME: neo4j
    NEO4J_PASSWORD: "{{password}}"
shell:
  - sh
  - -ec
  - |
    export NEO4J_USERNAME=neo4j NEO4J_PASSWORD="$RESOURCE_PASSWORD"
    exec cypher-shell --address bolt://127.0.0.1:7687 --history in-memory
