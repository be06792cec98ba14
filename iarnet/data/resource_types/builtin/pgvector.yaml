name: pgvector
description: PostgreSQL with the pgvector extension, a vector database.
extends: postgres
component:
  image: "pgvector/pgvector:pg{{version}}"
