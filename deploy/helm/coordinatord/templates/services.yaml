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
---
# The address that one daemon advertises, with a port per broker. It stays the same when the pod is replaced.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-{{ add1 . }}
  labels: {{- include "coordinatord.labels" $ | nindent 4 }}
  annotations: {{ toJson $.Values.service.annotations }}
spec:
  type: {{ $.Values.service.type }}
  # A daemon that is stopping, or has no leader, still serves its clients.
  publishNotReadyAddresses: true
  selector:
    statefulset.kubernetes.io/pod-name: {{ $name }}-{{ add1 . }}
  ports:
    - {name: bootstrap, port: 9192}
    {{- range until (int $.Values.brokerPorts) }}
    - {name: broker-{{ . }}, port: {{ add 9193 . }}}
    {{- end }}
{{- end }}
