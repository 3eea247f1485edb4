{{/*
The StatefulSet of the voters, or of a group of data daemons. Its argument has the chart's context as "root", and name, labels,
peers (the headless Service), configMap, checksum (of the settings), replicas, firstNodeID, and optionally data, rack, nodeSelector and resources.
*/}}
{{- define "coordinatord.statefulSet" }}
{{- $set := . }}
{{- with .root }}
{{- $scheme := ternary "HTTP" "HTTPS" (empty .Values.http.tlsSecret) }}
{{- $secrets := concat (list .Values.peer.tlsSecret (include "coordinatord.tokenSecret" .) .Values.http.tlsSecret (.Values.clients).tlsSecret (include "coordinatord.lagTokenSecret" .)) .Values.secrets | compact | uniq }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $set.name }}
  labels: {{- $set.labels | nindent 4 }}
spec:
  serviceName: {{ $set.peers }}
  replicas: {{ $set.replicas }}
  ordinals: {start: {{ int $set.firstNodeID }}}
  # No daemon is ready without the others. Updates still go one pod at a time.
  podManagementPolicy: Parallel
  # The default of advertise-return-delay: clients can use a restarted daemon before the next one stops.
  minReadySeconds: 30
  selector:
    matchLabels: {{- $set.labels | nindent 6 }}
  template:
    metadata:
      labels: {{ merge (fromYaml $set.labels) (.Values.podLabels | default dict) | toJson }}
      annotations:
        checksum/settings: {{ $set.checksum }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      automountServiceAccountToken: false
      {{- range $key, $value := pick .Values "serviceAccountName" "priorityClassName" "initContainers" }}
      {{- if $value }}
      {{ $key }}: {{ toJson $value }}
      {{- end }}
      {{- end }}
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ merge (dict) ($set.nodeSelector | default dict) .Values.nodeSelector | toJson }}
      tolerations: {{ toJson .Values.tolerations }}
      topologySpreadConstraints:
        {{- range .Values.topologySpreadConstraints }}
        - {{ set (deepCopy .) "labelSelector" (.labelSelector | default (dict "matchLabels" (fromYaml $set.labels))) | toJson }}
        {{- end }}
      affinity:
        {{- with .Values.affinity }}{{ toYaml . | nindent 8 }}{{ else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- $set.labels | nindent 20 }}
        {{- end }}
      {{- $security := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
      {{- range $key, $value := .Values.podSecurityContext | default (dict "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532) }}
        {{- $_ := set $security $key $value }}
      {{- end }}
      securityContext: {{ toJson $security }}
      containers:
        - name: coordinatord
          image: {{ .Values.image | quote }}
          args: [serve]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: COORDINATORD_NODE_ID
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
            - name: COORDINATORD_ADVERTISE_HOST
              value: $(POD_NAME).{{ .Values.advertiseDomain | default (include "coordinatord.domain" .) }}
            - name: COORDINATORD_CONFIG
              value: /etc/coordinatord/settings/coordinatord.yaml
            # A subdirectory, because the root of a volume may be writable by everyone. Not in the file: the image's variable would win.
            - name: COORDINATORD_DATA_DIR
              value: /var/lib/coordinatord/state
            {{- if $set.data }}
            # A daemon that joins gives this address to the others.
            - name: COORDINATORD_RAFT_LISTEN
              value: $(POD_NAME).{{ $set.peers }}.{{ include "coordinatord.domain" . }}:9190
            {{- end }}
            {{- if $set.rack }}
            - name: COORDINATORD_RACK
              value: {{ quote $set.rack }}
            {{- else if .Values.rackLabel }}
            - name: COORDINATORD_RACK
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['{{ .Values.rackLabel }}']"}
            {{- end }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: peer, containerPort: 9190}
            - {name: http, containerPort: 9191}
            - {name: bootstrap, containerPort: 9192}
          startupProbe:
            httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            failureThreshold: 300
          livenessProbe:
            httpGet: {path: /livez, port: http, scheme: {{ $scheme }}}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: http, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
          resources: {{ include "coordinatord.resources" (dict "root" . "resources" ($set.resources | default .Values.resources)) }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/coordinatord}
            - {name: settings, mountPath: /etc/coordinatord/settings, readOnly: true}
            {{- range $i, $secret := $secrets }}
            - {name: secret-{{ $i }}, mountPath: /etc/coordinatord/secrets/{{ $secret }}, readOnly: true}
            {{- end }}
            {{- range $i, $secret := (.Values.clients).keyPairSecrets }}
            - {name: client-pair-{{ $i }}, mountPath: /etc/coordinatord/client-pairs/{{ $secret }}, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
        {{- with .Values.extraContainers }}{{ toYaml . | nindent 8 }}{{ end }}
      volumes:
        - name: settings
          configMap: {name: {{ $set.configMap }}}
        {{- range $i, $secret := $secrets }}
        - name: secret-{{ $i }}
          secret: {secretName: {{ quote $secret }}, defaultMode: 0440}
        {{- end }}
        {{- /* Optional, so that the deletion of one user keeps no daemon from starting. */}}
        {{- range $i, $secret := (.Values.clients).keyPairSecrets }}
        - name: client-pair-{{ $i }}
          secret: {secretName: {{ quote $secret }}, defaultMode: 0440, optional: true}
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.storage.size }}}
{{- end }}
{{- end }}
