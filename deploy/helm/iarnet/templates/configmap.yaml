{{- include "iarnet.validate" . -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "iarnet.name" . }}
  labels: {{- include "iarnet.labels" . | nindent 4 }}
data:
  config.yaml: |
    {{- include "iarnet.config" . | nindent 4 }}
