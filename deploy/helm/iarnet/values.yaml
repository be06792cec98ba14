# See docs/how-to/install-on-kubernetes.md.

# The replicas are one node, and any of them can lead it. More than one requires `external`.
replicaCount: 1

image:
  repository: iarnet
  tag: 0.1.0
  pullPolicy: IfNotPresent
imagePullSecrets: []

service:
  type: ClusterIP
  port: 8083
  # Other members of a network reach the leader on these two ports, through any replica.
  grpcPort: 50051
  joinPort: 50052

ingress:
  enabled: false
  className: ""
  annotations: {}
  hosts: []
  # - host: iarnet.example.com
  #   paths: [{path: /, pathType: Prefix}]
  # A host name of its own for Temporal's web UI.
  temporalUiHost: ""
  tls: []

resources:
  requests: {cpu: 100m, memory: 512Mi}
  limits: {memory: 2Gi}

config:
  mode: k8s
  # What all applications together may reserve, as cpu, memory and gpu.
  resourceLimits: {}
  # Other keys of config.yaml (docs/configuration.md), such as builds.registry or kubernetes.storage_class.
  settings: {}

# The volume of a single node. It is kept when the release is uninstalled.
persistence:
  size: 10Gi
  storageClass: ""

# Servers that replace the volume, except for the files of tasks and the backup target `local`.
external:
  # HOST:PORT of a Temporal frontend.
  temporalAddress: ""
  # A Secret with the keys ca.crt, tls.crt and tls.key if temporalAuth is mtls, or api-key if it is apiKey.
  temporalSecret: ""
  temporalAuth: mtls
  # Runs beside each node and serves Temporal's web UI through it. Empty disables the UI.
  temporalUiImage: temporalio/ui:2.54.1
  # A Secret with the keys database-url (postgresql://...), secrets.key and token.
  existingSecret: ""
  # A ReadWriteMany claim for those files. Without it, each replica gets a volume as in `persistence`, and a new
  # leader cannot read the files of the former.
  sharedClaim: ""

rbac:
  # Also grant read access to nodes and to all pods, from which placement computes the free capacity,
  # and to the IngressClasses, which explain why a domain is pending.
  clusterCapacity: true

nodeSelector: {}
tolerations: []
# By default, replicas prefer different machines.
affinity: {}
