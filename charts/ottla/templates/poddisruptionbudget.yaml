{{- /* A single node has none: it could only block every drain. */}}
{{- if eq .Values.mode "cluster" }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "ottla.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "ottla.labels" . | nindent 4 }}
spec:
  maxUnavailable: {{ .Values.cluster.maxUnavailable }}
  {{- if semverCompare ">=1.27.0-0" .Capabilities.KubeVersion.Version }}
  # Pods are not ready during an outage of the bucket or the WAL, and would otherwise block every drain.
  unhealthyPodEvictionPolicy: AlwaysAllow
  {{- end }}
  selector:
    matchLabels: {{- include "ottla.selector" . | nindent 6 }}
{{- end }}
