{{- $name := include "coordinatord.name" . }}
# For bootstrap.servers: any daemon that is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "coordinatord.labels" . | nindent 4 }}
spec:
  selector: {{- include "coordinatord.labels" . | nindent 4 }}
  ports:
    - {name: bootstrap, port: 9192}
    - {name: http, port: 9191}
---
# The daemons must find each other before any of them is ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-peers
  labels: {{- include "coordinatord.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "coordinatord.labels" . | nindent 4 }}
  ports:
    - {name: peer, port: 9190}
    - {name: http, port: 9191}
{{- range until (int .Values.replicas) }}
{{ include "coordinatord.podService" (dict "root" $ "pod" (printf "%s-%d" $name (add1 .)) "labels" (include "coordinatord.labels" $)) }}
{{- end }}
