{{/*
The bytes of a size of Kubernetes or of the daemon; empty for another form. A file gives Helm numbers as floats, which print with an
exponent, and --set gives integers or strings. A final "m" means thousandths to Kubernetes.
*/}}
{{- define "coordinatord.bytes" -}}
{{- $text := toString . }}
{{- $number := regexFind "^[0-9]+([.][0-9]+)?([eE][+]?[0-9]+)?" $text }}
{{- $units := dict "" 1 "k" 1e3 "m" 1e6 "g" 1e9 "t" 1e12 "ki" 1024 "mi" 1048576 "gi" 1073741824 "ti" 1099511627776 }}
{{- $unit := trimPrefix $number $text | trim | lower | trimSuffix "b" | get $units }}
{{- if and $number $unit }}
  {{- mulf $number (ternary 0.001 $unit (hasSuffix "m" $text)) | int64 }}
{{- end }}
{{- end }}

{{/*
The resources of a daemon's container, as JSON. Its argument has the chart's context as "root", and resources.
It adds no memory limit where it cannot know the need, nor without a request, which Kubernetes would then set to the limit.
*/}}
{{- define "coordinatord.resources" -}}
{{- $values := .root.Values }}
{{- $resources := .resources | default dict | deepCopy }}
{{- $settings := $values.settings | default dict }}
{{- $request := include "coordinatord.bytes" ($resources.requests).memory }}
{{- $cache := get $settings "view-cache-bytes" | default "256Mi" | include "coordinatord.bytes" }}
{{- $buffer := get $settings "client-buffer-bytes" | default 0 | include "coordinatord.bytes" }}
{{- $known := and $request $cache $buffer }}
{{- range $values.extraEnv }}
  {{- if has .name (list "GOMEMLIMIT" "COORDINATORD_VIEW_CACHE_BYTES" "COORDINATORD_CLIENT_BUFFER_BYTES") }}
    {{- $known = false }}
  {{- end }}
{{- end }}
{{- if and $values.autoMemoryLimit $known (not ($resources.limits).memory) }}
  {{- $limit := max (mul 2 $request) (add 1073741824 (mul 4 (add $cache $buffer))) }}
  {{- $limits := set ($resources.limits | default dict) "memory" (printf "%dMi" (div $limit 1048576)) }}
  {{- $_ := set $resources "limits" $limits }}
{{- end }}
{{- toJson $resources }}
{{- end }}
