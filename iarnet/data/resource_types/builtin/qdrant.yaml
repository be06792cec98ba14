name: qdrant
description: Qdrant, a vector database.
settings:
  version:
    description: The tag of the image.
    default: v1.15.5
    pattern: '\w[\w.-]{0,127}'
  memory:
    default: 512Mi
component:
  image: "qdrant/qdrant:{{version}}"
  ports: [6333/tcp]
  env:
    QDRANT__TELEMETRY_DISABLED: "true"
  secrets:
    QDRANT__SERVICE__API_KEY: password
  health:
    path: /readyz
    port: 6333
    interval: 5s
  volumes:
    data: /qdrant/storage
  stop_grace_period: 60s
binding:
  port: 6333
  env:
    QDRANT_URL: "http://{{host}}:{{port}}"
    QDRANT_API_KEY: "{{password}}"
