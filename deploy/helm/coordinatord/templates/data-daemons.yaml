{{- if .Values.dataDaemons }}
{{- $voters := include "coordinatord.name" . }}
{{- $name := include "coordinatord.dataName" . }}
{{- $labels := include "coordinatord.dataLabels" . }}
{{- $role := dict "role" "data" "join" (printf "%s-1.%s-peers.%s:9190" $voters $voters (include "coordinatord.domain" .)) }}
{{- $shared := omit (include "coordinatord.settings" . | fromYaml) "cluster" "raft-listen" }}
{{- $settings := merge $role $shared .Values.settings (dict "log-format" "json") | toYaml }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
data:
  coordinatord.yaml: |
    {{- $settings | nindent 4 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-peers
  labels: {{- $labels | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- $labels | nindent 4 }}
  ports:
    - {name: peer, port: 9190}
    - {name: http, port: 9191}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- $labels | nindent 6 }}
{{- $taken := dict }}
{{- range $group, $values := .Values.dataDaemons }}
{{- $set := printf "%s-%s" $name $group }}
{{- $own := printf "%s\napp.kubernetes.io/component: %q" $labels $group }}
---
{{- include "coordinatord.statefulSet" (merge (dict
  "root" $ "name" $set "labels" $own "peers" (print $name "-peers") "configMap" $name "checksum" (sha256sum $settings) "data" true) $values) }}
{{- range untilStep (int $values.firstNodeID) (int (add $values.firstNodeID $values.replicas)) 1 }}
  {{- with get $taken (toString .) }}
    {{- fail (printf "dataDaemons.%s and dataDaemons.%s share a node id" . $group) }}
  {{- end }}
  {{- $_ := set $taken (toString .) $group }}
{{ include "coordinatord.podService" (dict "root" $ "pod" (printf "%s-%d" $set .) "labels" $own) }}
{{- end }}
{{- end }}
{{- end }}
