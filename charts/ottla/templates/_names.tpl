{{/* Short enough for the labels that Kubernetes derives from a StatefulSet's name, and for the suffixes of Services. */}}
{{- define "ottla.name" -}}
{{- ternary .Release.Name (printf "%s-ottla" .Release.Name) (contains "ottla" .Release.Name) | trunc 48 | trimSuffix "-" -}}
{{- end }}

{{- define "ottla.domain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "ottla.instance" -}}
app.kubernetes.io/name: ottla
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Selects the brokers, and not the pod that adds the first users. */}}
{{- define "ottla.selector" -}}
{{ include "ottla.instance" . }}
app.kubernetes.io/component: broker
{{- end }}

{{- define "ottla.labels" -}}
{{ include "ottla.instance" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "ottla.replicas" -}}
{{ ternary (int .Values.cluster.replicas) 1 (eq .Values.mode "cluster") }}
{{- end }}

{{- define "ottla.protocol" -}}
{{ if .Values.sasl.enabled }}SASL_{{ end }}{{ ternary "SSL" "PLAINTEXT" .Values.tls.enabled }}
{{- end }}

{{/* Not empty if the metrics would show names that the Kafka port hides from anonymous clients. */}}
{{- define "ottla.hidesMetrics" -}}
{{- $hasAcls := or .Values.acls.enabled (get .Values.config "authorizer.class.name") }}
{{- if and (or .Values.sasl.enabled $hasAcls (ne .Values.tls.clientAuth "none")) (not (.Values.metrics).public) }}true{{ end }}
{{- end }}
