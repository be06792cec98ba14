{{- $name := include "iarnet.name" . -}}
{{- $perApp := dig "kubernetes" "namespace_per_app" false .Values.config.settings -}}
{{- $namespace := dig "kubernetes" "namespace" "" .Values.config.settings | default .Release.Namespace -}}
{{- $qualified := printf "%s.%s" $name .Release.Namespace -}}
{{- define "iarnet.namespacedRules" -}}
- {apiGroups: ["apps"], resources: [deployments], verbs: [get, list, watch, create, patch, delete]}
- {apiGroups: ["apps"], resources: [statefulsets], verbs: [get, list, watch, create, patch, delete]}
- {apiGroups: ["batch"], resources: [jobs], verbs: [get, list, watch, create, patch, delete]}
- {apiGroups: [""], resources: [pods], verbs: [get, list, watch, patch, delete]}
- {apiGroups: [""], resources: [pods/log], verbs: [get]}
- {apiGroups: [""], resources: [pods/exec], verbs: [get, create]}
- {apiGroups: [""], resources: [pods/portforward], verbs: [get, create]}
- {apiGroups: [""], resources: [pods/attach], verbs: [get, create]}
- {apiGroups: [""], resources: [events], verbs: [get, list, watch]}
- {apiGroups: [""], resources: [services], verbs: [get, list, watch, create, patch, delete]}
- {apiGroups: [""], resources: [secrets], verbs: [get, list, watch, create, patch, delete]}
- {apiGroups: [""], resources: [configmaps], verbs: [get, list, watch, create, patch, delete]}
- {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, watch, create, patch, delete]}
- {apiGroups: ["policy"], resources: [poddisruptionbudgets], verbs: [get, list, watch, create, patch, delete]}
- {apiGroups: ["networking.k8s.io"], resources: [networkpolicies], verbs: [get, list, watch, create, patch, delete]}
- {apiGroups: ["networking.k8s.io"], resources: [ingresses], verbs: [get, list, watch, create, patch, delete]}
- {apiGroups: [""], resources: [limitranges], verbs: [list]}
- {apiGroups: [""], resources: [pods], verbs: [create]}
- {apiGroups: [""], resources: [resourcequotas], verbs: [list, watch]}
- {apiGroups: ["metrics.k8s.io"], resources: [pods], verbs: [list]}
{{- end -}}
{{- define "iarnet.capacityRules" -}}
- {apiGroups: [""], resources: [nodes], verbs: [get, list, watch]}
- {apiGroups: [""], resources: [pods], verbs: [list, watch]}
- {apiGroups: ["networking.k8s.io"], resources: [ingressclasses], verbs: [list]}
{{- end -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels: {{- include "iarnet.labels" . | nindent 4 }}
{{- if ne .Values.config.mode "standalone" }}
{{- if not $perApp }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $qualified }}
  namespace: {{ $namespace }}
  labels: {{- include "iarnet.labels" . | nindent 4 }}
rules: {{- include "iarnet.namespacedRules" . | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $qualified }}
  namespace: {{ $namespace }}
  labels: {{- include "iarnet.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $qualified }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace }}}]
{{- end }}
{{- if or $perApp .Values.rbac.clusterCapacity }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $qualified }}
  labels: {{- include "iarnet.labels" . | nindent 4 }}
rules:
  {{- if .Values.rbac.clusterCapacity }}
  {{- include "iarnet.capacityRules" . | nindent 2 }}
  {{- end }}
  {{- if $perApp }}
  {{- include "iarnet.namespacedRules" . | nindent 2 }}
  - {apiGroups: [""], resources: [namespaces], verbs: [get, list, watch, create, patch, delete]}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $qualified }}
  labels: {{- include "iarnet.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $qualified }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace }}}]
{{- end }}
{{- end }}
