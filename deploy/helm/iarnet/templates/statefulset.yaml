{{- $name := include "iarnet.name" . -}}
{{- $external := .Values.external -}}
{{- $hasUiServer := and $external.temporalAddress $external.temporalUiImage -}}
{{- $image := printf "%s:%s" .Values.image.repository .Values.image.tag -}}
# A StatefulSet, because two processes must never open one data directory. The first pod names the node.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "iarnet.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicaCount }}
  serviceName: {{ $name }}
  selector:
    matchLabels: {{- include "iarnet.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "iarnet.labels" . | nindent 8 }}
      annotations:
        checksum/config: {{ include "iarnet.config" . | sha256sum }}
    spec:
      serviceAccountName: {{ $name }}
      enableServiceLinks: false
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      {{- if or .Values.affinity (not $external.existingSecret) }}
      affinity: {{ toJson .Values.affinity }}
      {{- else }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "iarnet.selector" . | nindent 20 }}
      {{- end }}
      # The node refuses a key file that its group can read, so the volume's permissions are set only once.
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      {{- if $external.existingSecret }}
      # The files of a Secret volume are readable by the group, so the node gets private copies.
      initContainers:
        - name: copy-keys
          image: {{ $image | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [install, --mode=600, /secret/secrets.key, /secret/token, /keys]
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: secret, mountPath: /secret, readOnly: true}
            - {name: keys, mountPath: /keys}
      {{- end }}
      containers:
        - name: iarnet
          image: {{ $image | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          env:
            - {name: IARNET_DATA_DIR, value: /var/lib/iarnet/data}
            - {name: IARNET_RESPAWN, value: "false"}
            - name: IARNET_NODE_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- $address := dig "kubernetes" "node_address" "" .Values.config.settings }}
            {{- if not (or .Values.rbac.clusterCapacity $address (eq .Values.config.mode "standalone")) }}
            # Without the permission to read nodes, this is the only known address of a node port.
            - name: IARNET_KUBERNETES__NODE_ADDRESS
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
            {{- end }}
            {{- if $external.existingSecret }}
            - {name: IARNET_TEMPORAL__ADDRESS, value: {{ $external.temporalAddress | quote }}}
            - {name: IARNET_SECRETS__KEY_FILE, value: /keys/secrets.key}
            - {name: IARNET_TOKEN_FILE, value: /keys/token}
            - {name: IARNET_TASKS__DIRECTORY, value: /var/lib/iarnet-files/tasks}
            - {name: IARNET_BACKUPS__DIRECTORY, value: /var/lib/iarnet-files/backups}
            - {name: IARNET_INTERNAL_LISTEN_ADDR, value: ":8443"}
            - name: IARNET_DATABASE_URL
              valueFrom: {secretKeyRef: {name: {{ $external.existingSecret | quote }}, key: database-url}}
            {{- end }}
            {{- if $hasUiServer }}
            - {name: IARNET_TEMPORAL__UI_UPSTREAM, value: "http://127.0.0.1:8234"}
            {{- end }}
          ports:
            - {name: http, containerPort: 8083}
            - {name: grpc, containerPort: 50051}
            - {name: join, containerPort: 50052}
            {{- if $external.existingSecret }}
            - {name: internal, containerPort: 8443}
            {{- end }}
            - {name: temporal, containerPort: 7233}
            - {name: temporal-ui, containerPort: 8233}
          startupProbe:
            tcpSocket: {port: http}
            periodSeconds: 1
            failureThreshold: 300
          readinessProbe:
            httpGet:
              path: /api/health
              port: http
              httpHeaders: [{name: Host, value: localhost}]
            periodSeconds: 5
            timeoutSeconds: 5
          # Not /api/health: a restart does not help while Temporal or the database is down.
          livenessProbe:
            tcpSocket: {port: http}
            timeoutSeconds: 5
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /config.yaml, subPath: config.yaml, readOnly: true}
            - {name: data, mountPath: /var/lib/iarnet}
            - {name: tmp, mountPath: /tmp}
            {{- if $external.existingSecret }}
            - {name: keys, mountPath: /keys, readOnly: true}
            - {name: task-files, mountPath: /var/lib/iarnet-files}
            {{- end }}
            {{- if $external.temporalSecret }}
            - {name: temporal, mountPath: /temporal, readOnly: true}
            {{- end }}
        {{- if $hasUiServer }}
        # Other pods reach its port, so it has no credentials. It passes the key of each request to the node's proxy.
        - name: temporal-ui
          image: {{ $external.temporalUiImage | quote }}
          env:
            - {name: TEMPORAL_ADDRESS, value: "127.0.0.1:7233"}
            - {name: TEMPORAL_UI_PORT, value: "8234"}
            - {name: TEMPORAL_DISABLE_NEWS_FETCH, value: "true"}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {memory: 256Mi}
          securityContext:
            runAsUser: 1000
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
        {{- end }}
      volumes:
        {{- with $external.temporalSecret }}
        - {name: temporal, secret: {secretName: {{ . | quote }}}}
        {{- end }}
        - {name: config, configMap: {name: {{ $name }}}}
        - {name: tmp, emptyDir: {}}
        {{- if $external.existingSecret }}
        - {name: data, emptyDir: {}}
        - {name: keys, emptyDir: {medium: Memory}}
        - {name: secret, secret: {secretName: {{ $external.existingSecret | quote }}}}
        {{- end }}
        {{- with $external.sharedClaim }}
        - {name: task-files, persistentVolumeClaim: {claimName: {{ . | quote }}}}
        {{- end }}
  {{- if not $external.sharedClaim }}
  volumeClaimTemplates:
    - metadata: {name: {{ ternary "data" "task-files" (empty $external.existingSecret) }}}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.persistence.size | quote }}}
  {{- end }}
