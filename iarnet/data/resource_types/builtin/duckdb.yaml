name: duckdb
description: A DuckDB database file. DuckDB has no server, so bound components open the file themselves.
extends: files
binding:
  mount:
    exclusive: true
  env:
    FILES_PATH: null
    DUCKDB_PATH: "{{path}}/data.duckdb"
