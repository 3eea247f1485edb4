{{- $name := include "coordinatord.name" . }}
{{- $scheme := ternary "HTTP" "HTTPS" (empty .Values.http.tlsSecret) }}
{{- $secrets := concat (list .Values.peer.tlsSecret .Values.http.tokenSecret .Values.http.tlsSecret) .Values.secrets | compact | uniq }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{- include "coordinatord.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-peers
  replicas: {{ .Values.replicas }}
  ordinals: {start: 1}
  # No daemon is ready without the others. Updates still go one pod at a time.
  podManagementPolicy: Parallel
  # The default of advertise-return-delay: clients can use a restarted daemon before the next one stops.
  minReadySeconds: 30
  selector:
    matchLabels: {{- include "coordinatord.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "coordinatord.labels" . | nindent 8 }}
      annotations:
        checksum/settings: {{ include (print .Template.BasePath "/configmap.yaml") . | sha256sum }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      affinity:
        {{- with .Values.affinity }}{{ toYaml . | nindent 8 }}{{ else }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "coordinatord.labels" . | nindent 20 }}
        {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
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
          resources: {{ toJson .Values.resources }}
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
      volumes:
        - name: settings
          configMap: {name: {{ $name }}}
        {{- range $i, $secret := $secrets }}
        - name: secret-{{ $i }}
          secret: {secretName: {{ quote $secret }}, defaultMode: 0440}
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.storage.size }}}
