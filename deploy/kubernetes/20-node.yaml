apiVersion: v1
kind: ConfigMap
metadata: {name: iarnet, namespace: iarnet-system}
data:
  config.yaml: |
    mode: k8s
    node_name: iarnet
    allowed_hosts: [iarnet, iarnet.iarnet-system, iarnet.iarnet-system.svc, iarnet.iarnet-system.svc.cluster.local]
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: iarnet, namespace: iarnet-system}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 10Gi}
---
apiVersion: v1
kind: Service
metadata: {name: iarnet, namespace: iarnet-system}
spec:
  selector: {app.kubernetes.io/name: iarnet, app.kubernetes.io/part-of: iarnet-system}
  ports:
    - {name: http, port: 8083, targetPort: http}
    - {name: grpc, port: 50051, targetPort: grpc}
    # The node's proxies for Temporal's CLI and web UI, which admit only administrators.
    - {name: temporal, port: 7233, targetPort: temporal}
    - {name: temporal-ui, port: 8233, targetPort: temporal-ui}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: iarnet, namespace: iarnet-system}
spec:
  # Only one process may open the data directory. The Helm chart can run several replicas.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: &labels {app.kubernetes.io/name: iarnet, app.kubernetes.io/part-of: iarnet-system}
  template:
    metadata:
      labels: *labels
    spec:
      serviceAccountName: iarnet
      enableServiceLinks: false
      # The node refuses a key file that its group can read, so the volume's permissions are set only once.
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: iarnet
          image: iarnet:latest
          imagePullPolicy: IfNotPresent
          env:
            - {name: IARNET_DATA_DIR, value: /var/lib/iarnet/data}
            - {name: IARNET_RESPAWN, value: "false"}
            # The address of published ports. With 11-capacity-rbac.yaml, remove it to prefer a node's external one.
            - name: IARNET_KUBERNETES__NODE_ADDRESS
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
          ports:
            - {name: http, containerPort: 8083}
            - {name: grpc, containerPort: 50051}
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
          resources:
            requests: {cpu: 100m, memory: 512Mi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: config, mountPath: /config.yaml, subPath: config.yaml, readOnly: true}
            - {name: data, mountPath: /var/lib/iarnet}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: config, configMap: {name: iarnet}}
        - {name: data, persistentVolumeClaim: {claimName: iarnet}}
        - {name: tmp, emptyDir: {}}
