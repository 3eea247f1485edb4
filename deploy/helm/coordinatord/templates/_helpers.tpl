{{/* A StatefulSet with a name above 52 characters cannot create pods. */}}
{{- define "coordinatord.name" -}}
{{ ternary .Release.Name (printf "%s-coordinatord" .Release.Name) (contains "coordinatord" .Release.Name) | trunc 52 | trimSuffix "-" }}
{{- end }}

{{- define "coordinatord.domain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "coordinatord.labels" -}}
app.kubernetes.io/name: coordinatord
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "coordinatord.lastPort" -}}
{{ add 9192 .Values.brokerPorts }}
{{- end }}

{{/* The port in clients.advertiseTemplate; empty without one. The parentheses are for `helm upgrade --reuse-values`, which adds no new defaults. */}}
{{- define "coordinatord.onePort" -}}
{{ (.Values.clients).advertiseTemplate | default "" | splitList ":" | last }}
{{- end }}

{{/*
The Secret with the token for HTTP: the operator's, or else the one in tokens.yaml. Empty if HTTP is open, or the operator names a file.
*/}}
{{- define "coordinatord.tokenSecret" -}}
{{- if .Values.http.tokenSecret }}
  {{- .Values.http.tokenSecret }}
{{- else if not (or .Values.http.insecure (hasKey .Values.settings "http-token-file")) }}
  {{- include "coordinatord.name" . }}-http-token
{{- end }}
{{- end }}

{{/* The same for the token that opens only lag. */}}
{{- define "coordinatord.lagTokenSecret" -}}
{{- $closed := or (include "coordinatord.tokenSecret" .) (hasKey .Values.settings "http-token-file") }}
{{- if .Values.http.lagTokenSecret }}
  {{- if or (not $closed) (eq .Values.http.lagTokenSecret (include "coordinatord.tokenSecret" .)) }}
    {{- fail "http.lagTokenSecret needs another Secret as http.tokenSecret, which closes the other paths" }}
  {{- end }}
  {{- .Values.http.lagTokenSecret }}
{{- else if and $closed (not (hasKey .Values.settings "http-lag-token-file")) }}
  {{- include "coordinatord.name" . }}-lag-token
{{- end }}
{{- end }}

{{/* The settings that all daemons share. */}}
{{- define "coordinatord.settings" -}}
{{- $name := include "coordinatord.name" . -}}
{{- if eq (empty .Values.peer.tlsSecret) (not .Values.peer.insecure) }}
  {{- fail "set either peer.tlsSecret or peer.insecure=true: anyone who can use the peer port can read and change all groups" }}
{{- end -}}
raft-listen: ":9190"
http: ":9191"
listen: ":9192"
broker-ports: 9193-{{ include "coordinatord.lastPort" . }}
kafka-brokers: {{ toJson .Values.kafkaBrokers }}
cluster:
{{- range until (int .Values.replicas) }}
  - {{ add1 . }}@{{ $name }}-{{ add1 . }}.{{ $name }}-peers.{{ include "coordinatord.domain" $ }}:9190
{{- end }}
{{- with .Values.peer.tlsSecret }}
peer-tls-cert: /etc/coordinatord/secrets/{{ . }}/tls.crt
peer-tls-key: /etc/coordinatord/secrets/{{ . }}/tls.key
peer-tls-ca: /etc/coordinatord/secrets/{{ . }}/ca.crt
{{- else }}
peer-insecure: true
{{- end }}
{{- with (.Values.clients).tlsSecret }}
tls-cert: /etc/coordinatord/secrets/{{ . }}/tls.crt
tls-key: /etc/coordinatord/secrets/{{ . }}/tls.key
{{- end }}
{{- with include "coordinatord.onePort" . }}
  {{- if not (or $.Values.clients.tlsSecret (hasKey $.Values.settings "tls-cert")) }}
    {{- fail "clients.advertiseTemplate needs clients.tlsSecret: the daemon routes by the TLS server name" }}
  {{- end }}
advertise-template: {{ quote $.Values.clients.advertiseTemplate }}
advertise-port-offset: {{ sub (int .) 9192 }}
{{- end }}
{{- with (.Values.clients).proxyProtocolFrom }}
proxy-protocol-from: {{ toJson . }}
{{- end }}
{{- if (.Values.clients).keyPairSecrets }}
kafka-tls-client-pairs: /etc/coordinatord/client-pairs
{{- end }}
{{- /* The daemon would refuse this too, but only once the first pod has been replaced. */}}
{{- $clients := or (.Values.clients).tlsSecret (.Values.clients).insecure (hasKey .Values.settings "tls-cert") (hasKey .Values.settings "clients-insecure") }}
{{- range .Values.extraEnv }}
  {{- $clients = or $clients (has .name (list "COORDINATORD_TLS_CERT" "COORDINATORD_CLIENTS_INSECURE")) }}
{{- end }}
{{- if and (get .Values.settings "kafka-security-protocol" | toString | hasSuffix "SSL") (not $clients) }}
  {{- fail "set either clients.tlsSecret or clients.insecure=true: the daemons reach Kafka with TLS, and would serve its records in clear text" }}
{{- end }}
{{- if (.Values.clients).insecure }}
clients-insecure: true
{{- end }}
{{- if .Values.http.insecure }}
http-insecure: true
{{- end }}
{{- with include "coordinatord.tokenSecret" . }}
http-token-file: /etc/coordinatord/secrets/{{ . }}/token
{{- end }}
{{- with include "coordinatord.lagTokenSecret" . }}
http-lag-token-file: /etc/coordinatord/secrets/{{ . }}/token
{{- end }}
{{- with .Values.http.tlsSecret }}
http-tls-cert: /etc/coordinatord/secrets/{{ . }}/tls.crt
http-tls-key: /etc/coordinatord/secrets/{{ . }}/tls.key
{{- end }}
{{- end }}

{{/* Leaves room for the name of a group. */}}
{{- define "coordinatord.dataName" -}}
{{ include "coordinatord.name" . | trunc 34 | trimSuffix "-" }}-data
{{- end }}

{{/* Another name than the voters have, so that the selectors of those do not match. */}}
{{- define "coordinatord.dataLabels" -}}
app.kubernetes.io/name: coordinatord-data
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Selects voters and data daemons. */}}
{{- define "coordinatord.allDaemons" -}}
matchLabels: {app.kubernetes.io/instance: {{ .Release.Name | quote }}}
matchExpressions: [{key: app.kubernetes.io/name, operator: In, values: [coordinatord, coordinatord-data]}]
{{- end }}

{{/*
The default of service.externalTrafficPolicy. With Local, health checks go to kube-proxy, which refuses a PROXY header. A release that
already runs with such headers keeps its policy: with Cluster, connections come from the nodes, which its list may lack.
*/}}
{{- define "coordinatord.trafficPolicy" -}}
{{- $policy := "Local" }}
{{- if (.Values.clients).proxyProtocolFrom }}
  {{- $name := include "coordinatord.name" . }}
  {{- $policy = "Cluster" }}
  {{- if lookup "v1" "ConfigMap" .Release.Namespace $name | dig "data" "coordinatord.yaml" "" | contains "proxy-protocol-from:" }}
    {{- $policy = lookup "v1" "Service" .Release.Namespace (print $name "-1") | dig "spec" "externalTrafficPolicy" $policy }}
  {{- end }}
{{- end }}
{{- $policy }}
{{- end }}

{{/* The Service of one daemon. Its argument has the chart's context as "root", and pod and labels. */}}
{{- define "coordinatord.podService" -}}
---
# The address that one daemon advertises. It stays the same when the pod is replaced.
apiVersion: v1
kind: Service
metadata:
  name: {{ .pod }}
  labels: {{- .labels | nindent 4 }}
  annotations: {{ toJson .root.Values.service.annotations | replace "{pod}" .pod | replace "{node}" (splitList "-" .pod | last) }}
spec:
  type: {{ .root.Values.service.type }}
  {{- if eq .root.Values.service.type "LoadBalancer" }}
  externalTrafficPolicy: {{ .root.Values.service.externalTrafficPolicy | default (include "coordinatord.trafficPolicy" .root) }}
  {{- with .root.Values.service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  {{- end }}
  # A daemon that is stopping, or has no leader, still serves its clients.
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ .pod }}
  ports:
    {{- with include "coordinatord.onePort" .root }}
    - {name: bootstrap, port: {{ . }}, targetPort: 9192}
    {{- else }}
    - {name: bootstrap, port: 9192}
    {{- range until (int .root.Values.brokerPorts) }}
    - {name: broker-{{ . }}, port: {{ add 9193 . }}}
    {{- end }}
    {{- end }}
{{- end }}
