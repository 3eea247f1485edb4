{{- /* A Secret with a token. Its argument has name, namespace, labels, and token in base64. */}}
{{- define "coordinatord.token" }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ .name }}
  namespace: {{ quote .namespace }}
  labels: {{- .labels | nindent 4 }}
data:
  token: {{ quote .token }}
{{- end }}

{{- /* The token that an installed Secret has, so that an upgrade keeps it, or else a new one. Its argument is the namespace and the name. */}}
{{- define "coordinatord.keptToken" }}
{{- lookup "v1" "Secret" (first .) (last .) | dig "data" "token" (randAlphaNum 48 | b64enc) }}
{{- end }}

{{- $own := .Release.Namespace }}
{{- $labels := include "coordinatord.labels" . }}
{{- $main := include "coordinatord.tokenSecret" . }}
{{- if and $main (not .Values.http.tokenSecret) }}
  {{- include "coordinatord.token" (dict "name" $main "namespace" $own "labels" $labels "token" (include "coordinatord.keptToken" (list $own $main))) }}
{{- end }}

{{- $lag := include "coordinatord.lagTokenSecret" . }}
{{- $scaled := (.Values.keda).namespaces | default list }}
{{- if and $scaled (not $lag) }}
  {{- fail "keda.namespaces needs a token for lag in a Secret: remove http.insecure, or the token's file from settings" }}
{{- end }}
{{- if and $lag (not .Values.http.lagTokenSecret) }}
  {{- $token := include "coordinatord.keptToken" (list $own $lag) }}
  {{- /* KEDA reads a Secret only in the namespace of the application. */}}
  {{- range prepend $scaled $own | uniq }}
    {{- include "coordinatord.token" (dict "name" $lag "namespace" . "labels" $labels "token" $token) }}
  {{- end }}
{{- end }}
{{- range $scaled }}
---
apiVersion: keda.sh/v1alpha1
kind: TriggerAuthentication
metadata:
  name: {{ include "coordinatord.name" $ }}-lag
  namespace: {{ quote . }}
  labels: {{- $labels | nindent 4 }}
spec:
  secretTargetRef:
    - {parameter: token, name: {{ quote $lag }}, key: token}
{{- end }}
