{{- if (.Values.serviceMonitor).enabled }}
{{- $name := include "coordinatord.name" . }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels: {{ merge (include "coordinatord.labels" . | fromYaml) (.Values.serviceMonitor.labels | default dict) | toJson }}
spec:
  selector: {{- include "coordinatord.allDaemons" . | nindent 4 }}
  endpoints:
    - port: http
      {{- with .Values.serviceMonitor.interval }}
      interval: {{ quote . }}
      {{- end }}
      relabelings:
        # The headless Services have each daemon once.
        - {action: keep, sourceLabels: [__meta_kubernetes_service_name], regex: "{{ $name }}-peers|{{ include "coordinatord.dataName" . }}-peers"}
        # The alerts take each job for one cluster of daemons.
        - {action: replace, targetLabel: job, replacement: {{ .Values.serviceMonitor.job | default (printf "coordinatord/%s/%s" .Release.Namespace .Release.Name) | quote }}}
      {{- with include "coordinatord.tokenSecret" . }}
      authorization:
        credentials: {name: {{ quote . }}, key: token}
      {{- end }}
      {{- with .Values.http.tlsSecret }}
      scheme: https
      tlsConfig:
        ca:
          secret: {name: {{ quote . }}, key: ca.crt}
        serverName: {{ $.Values.serviceMonitor.serverName | default (printf "%s.%s" $name (include "coordinatord.domain" $)) | quote }}
      {{- end }}
{{- end }}
