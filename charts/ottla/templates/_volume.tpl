{{/*
The size in the claim template. Kubernetes refuses to change that template, so an installed release keeps its own. The
volume grows through its claim instead, which is not part of the release.
*/}}
{{- define "ottla.claimTemplateSize" -}}
{{- $name := include "ottla.name" . }}
{{- $namespace := .Release.Namespace }}
{{- $wanted := toString .Values.volume.size }}
{{- $size := $wanted }}
{{- range ((lookup "apps/v1" "StatefulSet" $namespace $name).spec).volumeClaimTemplates }}
  {{- $size = .spec.resources.requests.storage }}
{{- end }}
{{- if ne $size $wanted }}
  {{- $claim := printf "data-%s-0" $name }}
  {{- $requests := (((lookup "v1" "PersistentVolumeClaim" $namespace $claim).spec).resources).requests }}
  {{- $actual := default $size ($requests).storage }}
  {{- if lt (include "ottla.bytes" $actual | float64) (include "ottla.bytes" $wanted | float64) }}
    {{- $patch := dict "spec" (dict "resources" (dict "requests" (dict "storage" $wanted))) | toJson }}
    {{- fail (printf "volume.size is %s, but the volume has %s. Enlarge it, and then upgrade again: kubectl --namespace %s patch pvc %s --patch '%s'" $wanted $actual $namespace $claim $patch) }}
  {{- end }}
{{- end }}
{{- $size }}
{{- end }}

{{/* A quantity such as 20Gi as a number. Kubernetes changes the spelling of quantities, such as 1024Gi to 1Ti. */}}
{{- define "ottla.bytes" -}}
{{- $unit := regexFind "[a-zA-Z]*$" . }}
{{- $bytes := trimSuffix $unit . | float64 }}
{{- range until (get (dict "" 0 "k" 1 "K" 1 "M" 2 "G" 3 "T" 4 "P" 5 "E" 6) (trunc 1 $unit) | int) }}
  {{- $bytes = mulf $bytes (ternary 1024 1000 (hasSuffix "i" $unit)) }}
{{- end }}
{{- $bytes }}
{{- end }}
