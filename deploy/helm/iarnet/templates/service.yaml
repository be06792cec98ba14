apiVersion: v1
kind: Service
metadata:
  name: {{ include "iarnet.name" . }}
  labels: {{- include "iarnet.labels" . | nindent 4 }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "iarnet.selector" . | nindent 4 }}
  ports:
    - {name: http, port: {{ .Values.service.port }}, targetPort: http}
    - {name: grpc, port: {{ .Values.service.grpcPort }}, targetPort: grpc}
    - {name: join, port: {{ .Values.service.joinPort }}, targetPort: join}
    # The node's proxies for Temporal's CLI and web UI, which admit only administrators.
    - {name: temporal, port: 7233, targetPort: temporal}
    - {name: temporal-ui, port: 8233, targetPort: temporal-ui}
