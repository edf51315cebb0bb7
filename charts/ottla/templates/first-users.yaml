{{- $names := .Values.sasl.firstUsers.names }}
{{- if and (eq .Values.mode "cluster") $names }}
{{- $last := int (sub (len $names) 1) }}
# `ottla user add --bucket` needs a bucket on which no node runs, so this runs once, before the installation.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "ottla.name" . }}-first-users
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "ottla.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 2
  template:
    metadata:
      labels:
        {{- include "ottla.instance" . | nindent 8 }}
        {{- with include "ottla.podLabels" . }}
        {{- . | nindent 8 }}
        {{- end }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- include "ottla.pod" . | nindent 6 }}
      restartPolicy: Never
      {{- with until $last }}
      # Init containers run one after the other.
      initContainers:
        {{- range . }}
        {{- include "ottla.addUser" (list $ .) | nindent 8 }}
        {{- end }}
      {{- end }}
      containers: {{- include "ottla.addUser" (list . $last) | nindent 8 }}
      volumes:
        - name: first-users
          secret: {secretName: {{ quote .Values.sasl.firstUsers.secret }}}
        {{- with (.Values.wal).passfileKey }}
        - name: wal-password
          secret: {secretName: {{ quote $.Values.wal.passwordSecret }}, items: [{key: {{ quote . }}, path: {{ quote . }}}]}
        {{- end }}
        {{- with (.Values.wal).caSecret }}
        - name: wal-ca
          secret: {secretName: {{ quote . }}, items: [{key: ca.crt, path: ca.crt}]}
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
{{- end }}
