{{- $name := include "coordinatord.name" . }}
{{- include "coordinatord.statefulSet" (dict
  "root" . "name" $name "labels" (include "coordinatord.labels" .) "peers" (print $name "-peers") "replicas" .Values.replicas "firstNodeID" 1
  "configMap" $name "checksum" (include (print .Template.BasePath "/configmap.yaml") . | sha256sum)) }}
