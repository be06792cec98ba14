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
  # Neo4j takes the password only when it creates its system database, which holds the users but no graph. After a
  # rotation or a restore, that database is therefore created again.
  command:
    - sh
    - -ec
    - |
      digest=$(printf '%s' "$INITIAL_PASSWORD" | sha256sum)
      if [ "$digest" != "$(cat /data/password.sha256 2> /dev/null)" ]; then
        rm -rf /data/databases/system /data/transactions/system /data/dbms/auth.ini
        printf '%s\n' "$digest" > /data/password.sha256
      fi
      NEO4J_AUTH="neo4j/$INITIAL_PASSWORD" exec /startup/docker-entrypoint.sh neo4j
  ports: [7687/tcp]
  env:
    NEO4J_dbms_usage__report_enabled: "false"
    NEO4J_server_memory_pagecache_size: "{{page_cache}}"
  secrets:
    INITIAL_PASSWORD: password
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
