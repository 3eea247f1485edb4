{{- $own := include "coordinatord.settings" . | fromYaml }}
{{- range keys .Values.settings }}
  {{- if or (hasKey $own .) (has . (list "node-id" "data-dir" "advertise-host" "http-tls-cert" "role" "join")) }}
    {{- fail (printf "settings.%s: the chart sets this from its other values" .) }}
  {{- end }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "coordinatord.name" . }}
  labels: {{- include "coordinatord.labels" . | nindent 4 }}
data:
  coordinatord.yaml: |
    {{- merge $own .Values.settings (dict "log-format" "json") | toYaml | nindent 4 }}
