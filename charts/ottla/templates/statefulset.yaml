{{- $name := include "ottla.name" . }}
{{- $isCluster := eq .Values.mode "cluster" }}
{{- $host := printf "$(POD_NAME).%s-nodes.%s" $name (include "ottla.domain" .) }}
{{- $firstUsers := ternary list .Values.sasl.firstUsers.names $isCluster }}
{{- $tls := .Values.tls }}
{{- $mountsTls := and $tls.enabled (or $tls.keystoreKey (ne $tls.clientAuth "none")) }}
{{- $hasZone := hasKey .Values.config "broker.rack" }}
{{- range .Values.extraEnv }}
{{- if has .name (list "OTTLA_ZONE" "KAFKA_BROKER_RACK" "KAFKA_CFG_BROKER_RACK") }}{{ $hasZone = true }}{{ end }}
{{- end }}
apiVersion: apps/v1
# Also for a cluster, whose nodes have no volumes: a node keeps its broker id by its advertised address.
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "ottla.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ include "ottla.replicas" . }}
  podManagementPolicy: Parallel
  {{- if $isCluster }}
  # In a rolling update, the restarted node gets its partitions (ottla.cluster.join.delay.ms) before the next one stops.
  minReadySeconds: 70
  {{- end }}
  selector:
    matchLabels: {{- include "ottla.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "ottla.selector" . | nindent 8 }}
        {{- with include "ottla.podLabels" . }}
        {{- . | nindent 8 }}
        {{- end }}
      annotations:
        checksum/config: {{ include "ottla.properties" . | sha256sum | quote }}
        {{- with .Values.apply }}
        checksum/apply: {{ toJson . | sha256sum | quote }}
        {{- end }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      {{- include "ottla.pod" . | nindent 6 }}
      # A leader that cannot reach its stores needs about 40 seconds to close its log.
      terminationGracePeriodSeconds: 60
      {{- if .Values.affinity }}
      affinity: {{- toYaml .Values.affinity | nindent 8 }}
      {{- else if $isCluster }}
      topologySpreadConstraints:
        {{- range list "kubernetes.io/hostname" "topology.kubernetes.io/zone" }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "ottla.selector" $ | nindent 14 }}
        {{- end }}
      {{- end }}
      {{- with $firstUsers }}
      initContainers:
        {{- range $index, $_ := . }}
        {{- include "ottla.addUser" (list $ $index) | nindent 8 }}
        {{- end }}
      {{- end }}
      containers:
        - name: ottla
          {{- include "ottla.container" . | nindent 10 }}
          {{- if semverCompare ">=1.27.0-0" .Capabilities.KubeVersion.Version }}
          # The broker reads its memory limit only when it starts.
          resizePolicy:
            - {resourceName: memory, restartPolicy: RestartContainer}
          {{- end }}
          args:
            - serve
            - --config=/etc/ottla/config/server.properties
            {{- if .Values.apply }}
            - --apply=/etc/ottla/config/apply.yaml
            {{- end }}
            {{- include "ottla.storageFlags" . | nindent 12 }}
            {{- if $isCluster }}
            - "--listen-internal={{ .Values.bindAddress }}:9093"
            - --advertise-internal={{ $host }}:9093
            {{- end }}
          env:
            # The image sets it, and the broker would warn that the key listeners replaces it.
            - name: OTTLA_LISTEN
              value: "{{ .Values.bindAddress }}:9092"
            - name: OTTLA_METRICS
              value: "{{ .Values.bindAddress }}:9081"
            - name: OTTLA_HTTP
              {{- if .Values.console.enabled }}
              value: "{{ ternary .Values.bindAddress "127.0.0.1" .Values.console.expose }}:9080"
              {{- else }}
              value: "off"
              {{- end }}
            - name: OTTLA_REGISTRY
              {{- if (.Values.registry).enabled }}
              value: "{{ .Values.bindAddress }}:8081"
              {{- else }}
              value: "off"
              {{- end }}
            {{- if and $isCluster (not $hasZone) }}
            # Kubernetes 1.35 and later copy this label from the machine. Without it, the node has no zone.
            - name: KAFKA_BROKER_RACK
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            {{- end }}
            {{- include "ottla.env" . | nindent 12 }}
            - name: KAFKA_ADVERTISED_LISTENERS
              value: INTERNAL://{{ $host }}:9092
                {{- with .Values.external }}{{ if .enabled }},EXTERNAL://{{ .advertisedHost }}:{{ .port }}{{ end }}{{ end }}
            {{- if and $tls.enabled (not $tls.keystoreKey) }}
            - name: KAFKA_SSL_KEYSTORE_KEY
              valueFrom: {secretKeyRef: {name: {{ quote $tls.secret }}, key: tls.key}}
            - name: KAFKA_SSL_KEYSTORE_CERTIFICATE_CHAIN
              valueFrom: {secretKeyRef: {name: {{ quote $tls.secret }}, key: tls.crt}}
            {{- end }}
          ports:
            - {name: kafka, containerPort: 9092}
            - {name: metrics, containerPort: 9081}
            {{- if $isCluster }}
            - {name: nodes, containerPort: 9093}
            {{- end }}
            {{- if .Values.external.enabled }}
            - {name: external, containerPort: {{ .Values.external.port }}}
            {{- end }}
            {{- if (.Values.registry).enabled }}
            - {name: registry, containerPort: 8081}
            {{- end }}
            {{- if and .Values.console.enabled .Values.console.expose }}
            - {name: console, containerPort: 9080}
            {{- end }}
          startupProbe:
            httpGet: {path: /health, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: {{ div .Values.startTimeoutSeconds 2 }}
          # /health does not depend on the bucket, so an outage of the store restarts no pod.
          livenessProbe:
            httpGet: {path: /health, port: metrics}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /ready, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 8
          volumeMounts:
            - {name: config, mountPath: /etc/ottla/config, readOnly: true}
            {{- if not $isCluster }}
            - {name: data, mountPath: /var/lib/ottla}
            {{- end }}
            {{- if $mountsTls }}
            - {name: tls, mountPath: /etc/ottla/tls, readOnly: true}
            {{- end }}
            {{- if .Values.sasl.plainUsersSecret }}
            - {name: plain-users, mountPath: /etc/ottla/plain-users, readOnly: true}
            {{- end }}
            {{- if (.Values.wal).passfileKey }}
            - {name: wal-password, mountPath: /etc/ottla/wal-password, readOnly: true}
            {{- end }}
            {{- if (.Values.wal).caSecret }}
            - {name: wal-ca, mountPath: /etc/ottla/wal-ca, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
        {{- if $mountsTls }}
        - name: tls
          secret: {secretName: {{ quote $tls.secret }}}
        {{- end }}
        {{- if $firstUsers }}
        - name: first-users
          secret: {secretName: {{ quote .Values.sasl.firstUsers.secret }}}
        {{- end }}
        {{- with .Values.sasl.plainUsersSecret }}
        - name: plain-users
          secret: {secretName: {{ quote . }}}
        {{- end }}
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
  {{- if not $isCluster }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.volume.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ include "ottla.claimTemplateSize" . }}
  {{- end }}
