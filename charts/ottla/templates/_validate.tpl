{{/* The rules between values. values.schema.json has those of single values. */}}
{{- define "ottla.validate" -}}
{{- $sasl := .Values.sasl }}
{{- $tls := .Values.tls }}
{{- $external := .Values.external }}
{{- $isCluster := eq .Values.mode "cluster" }}
{{- if and $isCluster (not .Values.bucket.url) }}
  {{- fail "the mode cluster needs bucket.url, such as s3://events/shop" }}
{{- end }}
{{- if and (hasPrefix "az://" .Values.bucket.url) (not .Values.bucket.account) }}
  {{- fail "a bucket.url with az:// needs bucket.account" }}
{{- end }}
{{- with .Values.wal }}
  {{- $url := default "" .url }}
  {{- if and $url (not $isCluster) }}
    {{- fail "wal.url needs mode=cluster" }}
  {{- end }}
  {{- if regexMatch "://[^/@]*:[^@]*@|[?&]password=" $url }}
    {{- fail "wal.url must not contain a password: name a Secret in wal.passwordSecret" }}
  {{- end }}
  {{- if and (or .passwordSecret .caSecret) (not (hasPrefix "postgres" $url)) }}
    {{- fail "wal.passwordSecret and wal.caSecret have no effect unless wal.url begins with postgres://" }}
  {{- end }}
  {{- if and .passfileKey (not .passwordSecret) }}
    {{- fail "wal.passfileKey needs wal.passwordSecret" }}
  {{- end }}
  {{- if and .endpoint (not (hasPrefix "s3" $url)) }}
    {{- fail "wal.endpoint has no effect unless wal.url begins with s3://" }}
  {{- end }}
{{- end }}
{{- if and $tls.enabled (not $tls.secret) }}
  {{- fail "tls.enabled needs tls.secret, the name of a Secret with the key and the certificate" }}
{{- end }}
{{- if and (or $tls.secret (ne $tls.clientAuth "none")) (not $tls.enabled) }}
  {{- fail "tls.secret and tls.clientAuth have no effect without tls.enabled=true" }}
{{- end }}
{{- if and (or $sasl.firstUsers.names $sasl.plainUsersSecret) (not $sasl.enabled) }}
  {{- fail "sasl.firstUsers and sasl.plainUsersSecret have no effect without sasl.enabled=true" }}
{{- end }}
{{- if and $sasl.firstUsers.names (not (and $sasl.firstUsers.secret (has "SCRAM-SHA-512" $sasl.mechanisms))) }}
  {{- fail "sasl.firstUsers.names needs sasl.firstUsers.secret, and SCRAM-SHA-512 in sasl.mechanisms" }}
{{- end }}
{{- if and $sasl.plainUsersSecret (not (has "PLAIN" $sasl.mechanisms)) }}
  {{- fail "sasl.plainUsersSecret needs PLAIN in sasl.mechanisms" }}
{{- end }}
{{- if and .Values.acls.superUsers (not .Values.acls.enabled) }}
  {{- fail "acls.superUsers has no effect without acls.enabled=true" }}
{{- end }}
{{- if and .Values.serviceMonitor.enabled (include "ottla.hidesMetrics" .) }}
  {{- fail "the ServiceMonitor has no login: set metrics.public=true, which shows the names of all topics and groups to every pod that can reach port 9081" }}
{{- end }}
{{- if $external.enabled }}
  {{- if and (.Values.registry).enabled (eq (int $external.port) 8081) }}
    {{- fail "the schema registry has port 8081: choose another external.port, or set registry.enabled=false" }}
  {{- end }}
  {{- if not $external.advertisedHost }}
    {{- fail "external.enabled needs external.advertisedHost, such as $(POD_NAME).kafka.example" }}
  {{- end }}
  {{- if and $isCluster (not (contains "$(POD_NAME)" $external.advertisedHost)) }}
    {{- fail "each node of a cluster needs its own address: put $(POD_NAME) into external.advertisedHost" }}
  {{- end }}
  {{- if not (or $sasl.enabled (eq $tls.clientAuth "required") $external.allowAnonymous) }}
    {{- fail "the external listener would admit every client: set sasl.enabled, tls.clientAuth=required or external.allowAnonymous" }}
  {{- end }}
{{- end }}
{{- range list "advertised.listeners" "log.dir" "log.dirs" }}
  {{- if hasKey $.Values.config . }}
    {{- fail (printf "the chart sets %s; remove it from config" .) }}
  {{- end }}
{{- end }}
{{- end }}
