{{- $name := include "ottla.name" . }}
# For bootstrap.servers and schema.registry.url.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "ottla.labels" . | nindent 4 }}
spec:
  selector: {{- include "ottla.selector" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
    {{- if (.Values.registry).enabled }}
    - {name: registry, port: 8081, targetPort: registry}
    {{- end }}
    {{- if and .Values.console.enabled .Values.console.expose }}
    - {name: console, port: 9080, targetPort: console}
    {{- end }}
---
# Gives each pod the name that it advertises.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "ottla.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  # Replicas must reach a new leader, and Prometheus a node without its bucket, before the readiness probe passes.
  publishNotReadyAddresses: true
  selector: {{- include "ottla.selector" . | nindent 4 }}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
    - {name: metrics, port: 9081, targetPort: metrics}
    {{- if eq .Values.mode "cluster" }}
    - {name: nodes, port: 9093, targetPort: nodes}
    {{- end }}
{{- if .Values.external.enabled }}
{{- range until (int (include "ottla.replicas" .)) }}
{{- $pod := printf "%s-%d" $name . }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}-external
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "ottla.labels" $ | nindent 4 }}
  {{- with $.Values.external.annotations }}
  annotations: {{- toYaml . | replace "$(POD_NAME)" $pod | nindent 4 }}
  {{- end }}
spec:
  type: {{ $.Values.external.serviceType }}
  {{- if eq $.Values.external.serviceType "LoadBalancer" }}
  # ACLs, quotas and the audit log need the address of the client.
  externalTrafficPolicy: Local
  {{- end }}
  publishNotReadyAddresses: true
  selector:
    {{- include "ottla.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $pod }}
  ports:
    - {name: kafka, port: {{ $.Values.external.port }}, targetPort: external}
{{- end }}
{{- end }}
