{{/* server.properties: the keys that follow from the values, and those of `config`. */}}
{{- define "ottla.properties" -}}
{{- $protocol := include "ottla.protocol" . }}
{{- $listeners := printf "INTERNAL://%s:9092" .Values.bindAddress }}
{{- $protocols := printf "INTERNAL:%s" $protocol }}
{{- if .Values.external.enabled }}
  {{- $listeners = printf "%s,EXTERNAL://%s:%d" $listeners .Values.bindAddress (int .Values.external.port) }}
  {{- $protocols = printf "%s,EXTERNAL:%s" $protocols $protocol }}
{{- end }}
{{- $keys := dict "listeners" $listeners "listener.security.protocol.map" $protocols }}
{{- if eq .Values.mode "cluster" }}
  {{- $_ := set $keys "ottla.cluster.settings.version" .Values.cluster.settingsVersion }}
  {{- /* A replaced pod has a new address. The cluster's DNS and a JVM can each cache the old one for 30 s. */}}
  {{- if not (hasKey .Values.config "ottla.cluster.join.delay.ms") }}
    {{- $_ := set $keys "ottla.cluster.join.delay.ms" 60000 }}
  {{- end }}
{{- end }}
{{- with .Values.tls }}
  {{- if and .enabled .keystoreKey }}
    {{- $_ := set $keys "ssl.keystore.location" (print "/etc/ottla/tls/" .keystoreKey) }}
  {{- end }}
  {{- if ne .clientAuth "none" }}
    {{- $_ := set $keys "ssl.truststore.location" (print "/etc/ottla/tls/" .truststoreKey) }}
    {{- /* As in Kafka, a listener with SASL obeys this key only with its own prefix. */}}
    {{- $_ := set $keys "listener.name.internal.ssl.client.auth" .clientAuth }}
    {{- if $.Values.external.enabled }}
      {{- $_ := set $keys "listener.name.external.ssl.client.auth" .clientAuth }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if .Values.sasl.enabled }}
  {{- $_ := set $keys "sasl.enabled.mechanisms" (join "," .Values.sasl.mechanisms) }}
{{- end }}
{{- if .Values.sasl.plainUsersSecret }}
  {{- $_ := set $keys "ottla.sasl.plain.users.location" "/etc/ottla/plain-users/users.txt" }}
{{- end }}
{{- if .Values.acls.enabled }}
  {{- $_ := set $keys "authorizer.class.name" "org.apache.kafka.metadata.authorizer.StandardAuthorizer" }}
  {{- $_ := set $keys "super.users" (join ";" .Values.acls.superUsers) }}
{{- end }}
{{- if include "ottla.hidesMetrics" . }}
  {{- $_ := set $keys "ottla.metrics.require.login" true }}
{{- end }}
{{- range $key, $value := .Values.config }}
  {{- if hasKey $keys $key }}
    {{- fail (printf "the chart sets %s; remove it from config" $key) }}
  {{- end }}
  {{- $_ := set $keys $key $value }}
{{- end }}
{{- range $key, $value := $keys }}
{{- /* Helm reads numbers as floats, and would print 604800000 as 6.048e+08. */}}
{{ $key }}={{ if kindIs "string" $value }}{{ $value | replace "\\" "\\\\" | replace "\n" "\\n" | replace "\r" "\\r" }}{{ else }}{{ toJson $value }}{{ end }}
{{- end }}
{{- end }}
