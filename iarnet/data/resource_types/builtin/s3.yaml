name: s3
description: S3-compatible object storage, served by SeaweedFS.
settings:
  version:
    description: The tag of the SeaweedFS image.
    default: "4.18"
    pattern: '\w[\w.-]{0,127}'
  memory:
    default: 512Mi
component:
  image: "chrislusf/seaweedfs:{{version}}"
  command:
    - server
    - -dir=/data
    # Only the S3 API requires credentials, so the other servers listen on loopback.
    - -ip=127.0.0.1
    - -ip.bind=127.0.0.1
    - -s3
    - -s3.ip.bind=0.0.0.0
    - -s3.port.iceberg=0
    - -master.telemetry=false
    # Each bucket has volume files of its own. With the image's defaults, the first bucket would take 7 GiB.
    - -master.volumePreallocate=false
    - -master.volumeSizeLimitMB=1024
    - -volume.max=10000
    - -volume.preStopSeconds=0
  ports: [8333/tcp]
  env:
    AWS_ACCESS_KEY_ID: app
    # The S3 server's gRPC port adds identities without authentication, and cannot be disabled or bound separately.
    # With mutual TLS and no certificates, no handshake succeeds. The other gRPC servers have no TLS settings.
    WEED_GRPC_S3_CERT: /dev/null
    WEED_GRPC_S3_KEY: /dev/null
    WEED_GRPC_CA: /dev/null
  secrets:
    AWS_SECRET_ACCESS_KEY: password
  health:
    path: /healthz
    port: 8333
    interval: 5s
  volumes:
    data: /data
  capabilities: [CHOWN, DAC_OVERRIDE, FOWNER, SETGID, SETUID]
  stop_grace_period: 60s
binding:
  port: 8333
  env:
    AWS_ENDPOINT_URL_S3: &url "http://{{host}}:{{port}}"
    S3_ENDPOINT: *url
    AWS_ACCESS_KEY_ID: app
    AWS_SECRET_ACCESS_KEY: "{{password}}"
    AWS_REGION: us-east-1
