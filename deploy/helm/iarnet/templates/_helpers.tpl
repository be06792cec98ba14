{{- define "iarnet.name" -}}
{{- /* A pod's name is its process's name, which has at most 40 characters. */ -}}
{{- ternary .Release.Name (printf "%s-iarnet" .Release.Name) (contains "iarnet" .Release.Name) | trunc 36 | trimSuffix "-" -}}
{{- end -}}

{{- define "iarnet.selector" -}}
app.kubernetes.io/name: iarnet
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{- define "iarnet.labels" -}}
{{ include "iarnet.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{- define "iarnet.validate" -}}
{{- $external := .Values.external -}}
{{- if ne (empty $external.temporalAddress) (empty $external.existingSecret) -}}
{{- fail "Set both external.temporalAddress and external.existingSecret, or neither." -}}
{{- end -}}
{{- if and (gt (int .Values.replicaCount) 1) (not $external.temporalAddress) -}}
{{- fail "Several replicas need a shared Temporal and PostgreSQL. Set external.temporalAddress and external.existingSecret, or set replicaCount to 1." -}}
{{- end -}}
{{- $temporal := default dict .Values.config.settings.temporal -}}
{{- if and $external.temporalAddress (not (or $external.temporalSecret $temporal.allow_unauthenticated)) -}}
{{- fail "Whoever reaches Temporal controls the node. Set external.temporalSecret, or accept that with config.settings.temporal.allow_unauthenticated=true." -}}
{{- end -}}
{{- if and $external.temporalSecret (not $external.temporalAddress) -}}
{{- fail "The embedded Temporal needs no credentials. Set external.temporalAddress, or remove external.temporalSecret." -}}
{{- end -}}
{{- if and .Values.external.sharedClaim (not .Values.external.existingSecret) -}}
{{- fail "A single node keeps all files on its volume. Remove external.sharedClaim." -}}
{{- end -}}
{{- if or (hasKey $temporal "port") (hasKey $temporal "ui_port") -}}
{{- fail "The chart sets Temporal's ports itself. Remove config.settings.temporal.port and ui_port." -}}
{{- end -}}
{{- if dig "network" "join_listen_addr" "" .Values.config.settings | regexMatch ":" -}}
{{- fail "The chart sets the join port itself. Remove config.settings.network.join_listen_addr, or set it to none." -}}
{{- end -}}
{{- if and .Values.ingress.enabled (not .Values.ingress.hosts) -}}
{{- fail "An Ingress needs a host. Set ingress.hosts, or set ingress.enabled to false." -}}
{{- end -}}
{{- range $key := list "mode" "resource_limits" "listen_addr" "peer_listen_addr" "internal_listen_addr" "data_dir" "node_name" -}}
{{- if hasKey $.Values.config.settings $key -}}
{{- fail (printf "The chart sets %s itself. Remove config.settings.%s." $key $key) -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{- define "iarnet.config" -}}
{{- $name := include "iarnet.name" . -}}
{{- $qualified := printf "%s.%s" $name .Release.Namespace -}}
{{- $config := deepCopy .Values.config.settings -}}
{{- $hosts := concat (list $name $qualified (printf "%s.svc" $qualified) (printf "%s.svc.cluster.local" $qualified)) (default list $config.allowed_hosts) -}}
{{- if .Values.ingress.enabled -}}
{{- range .Values.ingress.hosts }}{{ $hosts = append $hosts .host }}{{ end -}}
{{- end -}}
{{- $temporal := dict -}}
{{- if .Values.external.temporalSecret -}}
{{- if eq .Values.external.temporalAuth "apiKey" -}}
{{- $temporal = dict "api_key_file" "/temporal/api-key" "tls" (dict "enabled" true) -}}
{{- else -}}
{{- $temporal = dict "tls" (dict "enabled" true "ca_file" "/temporal/ca.crt" "cert_file" "/temporal/tls.crt" "key_file" "/temporal/tls.key") -}}
{{- end -}}
{{- end -}}
{{- if and .Values.ingress.enabled .Values.ingress.temporalUiHost -}}
{{- $_ := set $temporal "ui_url" (printf "%s://%s" (ternary "http" "https" (empty .Values.ingress.tls)) .Values.ingress.temporalUiHost) -}}
{{- end -}}
{{- $_ := set $config "temporal" (mergeOverwrite $temporal (default dict $config.temporal)) -}}
{{- $_ := set $config "allowed_hosts" $hosts -}}
{{- $_ := set $config "mode" .Values.config.mode -}}
{{- $_ := set $config "resource_limits" .Values.config.resourceLimits -}}
{{- toYaml $config -}}
{{- end -}}
