apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "coordinatord.name" . }}
  labels: {{- include "coordinatord.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "coordinatord.labels" . | nindent 6 }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "coordinatord.name" . }}
  labels: {{- include "coordinatord.labels" . | nindent 4 }}
spec:
  podSelector: {{- include "coordinatord.allDaemons" . | nindent 4 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 9190}]
      from:
        - podSelector: {{- include "coordinatord.allDaemons" . | nindent 12 }}
    - ports: [{port: 9191, endPort: {{ if include "coordinatord.onePort" . }}9192{{ else }}{{ include "coordinatord.lastPort" . }}{{ end }}}]
      {{- with .Values.networkPolicy.from }}
      from: {{ toJson . }}
      {{- end }}
{{- end }}
