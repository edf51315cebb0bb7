{{/* What the pods of brokers and the pod that adds the first users have in common. */}}
{{- define "ottla.pod" -}}
# Kubernetes would set variables such as OTTLA_PORT and KAFKA_PORT for Services of those names.
enableServiceLinks: false
# A role for the bucket has a token of its own.
automountServiceAccountToken: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.serviceAccountName }}
serviceAccountName: {{ quote . }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* podLabels, and the label without which Azure's webhook gives a pod no workload identity. */}}
{{- define "ottla.podLabels" -}}
{{- $labels := deepCopy (default dict .Values.podLabels) }}
{{- if and (hasPrefix "az://" .Values.bucket.url) .Values.serviceAccountName (not .Values.bucket.credentialsSecret) }}
  {{- $labels = merge $labels (dict "azure.workload.identity/use" "true") }}
{{- end }}
{{- with $labels }}{{ toYaml . }}{{ end }}
{{- end }}

{{- define "ottla.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (default .Chart.AppVersion .Values.image.tag) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {{- toYaml .Values.securityContext | nindent 2 }}
resources: {{- toYaml .Values.resources | nindent 2 }}
{{- end }}

{{/* The flags that `ottla serve` and `ottla user add` share. */}}
{{- define "ottla.storageFlags" -}}
{{- $flags := list }}
{{- if eq .Values.mode "single" }}
  {{- $flags = append $flags "--data=/var/lib/ottla/ottla-data" }}
  {{- if .Values.bucket.url }}{{ $flags = append $flags "--archive" }}{{ end }}
{{- end }}
{{- with .Values.bucket.url }}{{ $flags = append $flags (print "--bucket=" .) }}{{ end }}
{{- with .Values.bucket.endpoint }}{{ $flags = append $flags (print "--bucket-endpoint=" .) }}{{ end }}
{{- with $url := (.Values.wal).url }}
  {{- if $.Values.wal.caSecret }}
    {{- $url = print $url (ternary "&" "?" (contains "?" $url)) "sslrootcert=/etc/ottla/wal-ca/ca.crt" }}
  {{- end }}
  {{- $flags = append $flags (print "--wal=" $url) }}
{{- end }}
{{- with (.Values.wal).endpoint }}{{ $flags = append $flags (print "--wal-endpoint=" .) }}{{ end }}
{{- toYaml $flags }}
{{- end }}

{{/* The variables of every container. POD_NAME is first, so that the others can refer to it. */}}
{{- define "ottla.env" -}}
- name: POD_NAME
  valueFrom: {fieldRef: {fieldPath: metadata.name}}
{{- with .Values.bucket.region }}
- name: AWS_REGION
  value: {{ quote . }}
{{- end }}
{{- with .Values.bucket.account }}
- name: AZURE_STORAGE_ACCOUNT_NAME
  value: {{ quote . }}
{{- end }}
{{- $keys := list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" }}
{{- if hasPrefix "gs://" .Values.bucket.url }}{{ $keys = list "GOOGLE_SERVICE_ACCOUNT_KEY" }}{{ end }}
{{- if hasPrefix "az://" .Values.bucket.url }}{{ $keys = list "AZURE_STORAGE_ACCOUNT_KEY" }}{{ end }}
{{- with $secret := .Values.bucket.credentialsSecret }}
{{- range $keys }}
- name: {{ . }}
  valueFrom: {secretKeyRef: {name: {{ quote $secret }}, key: {{ . }}}}
{{- end }}
{{- end }}
{{- if (.Values.wal).passfileKey }}
- name: PGPASSFILE
  value: /etc/ottla/wal-password/{{ .Values.wal.passfileKey }}
{{- else if (.Values.wal).passwordSecret }}
- name: PGPASSWORD
  valueFrom: {secretKeyRef: {name: {{ quote .Values.wal.passwordSecret }}, key: {{ default "password" .Values.wal.passwordKey | quote }}}}
{{- end }}
{{- with .Values.extraEnv }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* A container that stores one user while no broker runs. It takes (list ROOT INDEX). */}}
{{- define "ottla.addUser" -}}
{{- $root := first . }}
{{- $name := index $root.Values.sasl.firstUsers.names (last .) -}}
- name: add-user-{{ last . }}
  {{- include "ottla.container" $root | nindent 2 }}
  args:
    - user
    - add
    - {{ quote $name }}
    - --password-file=/etc/ottla/first-users/{{ $name }}
    {{- if eq $root.Values.mode "single" }}
    # This runs before every start, and must not undo a later change of the user.
    - --if-changed
    {{- end }}
    {{- include "ottla.storageFlags" $root | nindent 4 }}
  env: {{- include "ottla.env" $root | nindent 4 }}
  volumeMounts:
    - {name: first-users, mountPath: /etc/ottla/first-users, readOnly: true}
    {{- if eq $root.Values.mode "single" }}
    - {name: data, mountPath: /var/lib/ottla}
    {{- end }}
    {{- if ($root.Values.wal).passfileKey }}
    - {name: wal-password, mountPath: /etc/ottla/wal-password, readOnly: true}
    {{- end }}
    {{- if ($root.Values.wal).caSecret }}
    - {name: wal-ca, mountPath: /etc/ottla/wal-ca, readOnly: true}
    {{- end }}
    {{- with $root.Values.extraVolumeMounts }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
