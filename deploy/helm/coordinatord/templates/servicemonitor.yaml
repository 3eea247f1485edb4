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
        # The job that the alerts expect.
        - {action: replace, targetLabel: job, replacement: coordinatord}
      {{- with .Values.http.tokenSecret }}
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
