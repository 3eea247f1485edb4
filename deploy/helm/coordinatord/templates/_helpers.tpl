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
{{- with .Values.http.tokenSecret }}
http-token-file: /etc/coordinatord/secrets/{{ . }}/token
{{- end }}
{{- with .Values.http.tlsSecret }}
http-tls-cert: /etc/coordinatord/secrets/{{ . }}/tls.crt
http-tls-key: /etc/coordinatord/secrets/{{ . }}/tls.key
{{- end }}
{{- end }}
