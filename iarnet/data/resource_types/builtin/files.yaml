name: files
description: A directory that several applications on one provider share.
settings:
  cpu:
    default: "0.01"
  memory:
    default: 32Mi
  nightly_backup:
    type: boolean
    description: Start with the nightly backup schedule. `iarnet volumes create` turns it off.
    default: true
    immutable: true
component:
  # The container only owns the volume. Bound components run as any user, so all users may write to it.
  image: busybox:stable
  command:
    - sh
    - -ec
    - chmod 777 /data; trap exit TERM; while :; do sleep 3600 & wait; done
  health:
    command: [sh, -c, 'test "$(stat -c %a /data)" = 777']
    interval: 30s
  volumes:
    data: /data
  capabilities: [DAC_OVERRIDE, FOWNER]
binding:
  mount:
    volume: data
    path: "/mnt/{{name}}"
  env:
    FILES_PATH: "{{path}}"
