{{- include "ottla.validate" . }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "ottla.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "ottla.labels" . | nindent 4 }}
data:
  server.properties: |
    {{- include "ottla.properties" . | trim | nindent 4 }}
  {{- with .Values.apply }}
  {{- /* JSON is valid YAML, and keeps a large number from becoming 6.048e+08. */}}
  apply.yaml: |
    {{- toPrettyJson . | nindent 4 }}
  {{- end }}
