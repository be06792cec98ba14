name: rabbitmq
description: RabbitMQ, a message broker.
service: rabbitmq
component:
  # The default user is only created in an empty volume. Definitions are imported at every start, so the password is
  # also right after a rotation or a restore.
  command:
    - sh
    - -ec
    - |
      cat > /tmp/definitions.json <<JSON
      {"vhosts": [{"name": "/"}],
       "users": [{"name": "app", "password": "$RABBITMQ_DEFAULT_PASS", "tags": ["administrator"]}],
       "permissions": [{"user": "app", "vhost": "/", "configure": ".*", "write": ".*", "read": ".*"}]}
      JSON
      exec docker-entrypoint.sh rabbitmq-server
  env:
    RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: -rabbit load_definitions "/tmp/definitions.json"
  stop_grace_period: 60s
binding:
  env:
    AMQP_URL: &url "amqp://app:{{password}}@{{host}}:{{port}}/%2F"
    RABBITMQ_URL: *url
