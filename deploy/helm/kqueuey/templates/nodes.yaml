# The cluster's nodes: one pod and one persistent volume each.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "kqueuey.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.nodes }}
  serviceName: {{ .Release.Name }}-nodes
  # No pod is ready without a quorum, so an ordered start would wait for the first pod forever.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "kqueuey.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "kqueuey.labels" . | nindent 8 }}
    spec:
      # A Service named kqueuey would inject KQUEUEY_* variables, which look like configuration settings.
      enableServiceLinks: false
      # Must exceed drainTimeoutMs, so that a graceful shutdown can finish.
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        {{- range .Values.topologyKeys }}
        - maxSkew: 1
          topologyKey: {{ . }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "kqueuey.labels" $ | nindent 14 }}
        {{- end }}
      containers:
        - name: kqueuey
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          # Derives the node id from the pod's ordinal. Ordinals start at 0, and node ids start at 1.
          command: [sh, -c]
          args:
            - |
              export KQUEUEY_NODE_ID=$((${POD_NAME##*-} + 1))
              export KQUEUEY_CLIENT_URL="{{ include "kqueuey.scheme" . }}://$POD_NAME.{{ .Release.Name }}-nodes:9324"
              exec kqueuey serve
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - { name: KQUEUEY_CLUSTER_ID, value: {{ .Release.Name | quote }} }
            - { name: KQUEUEY_PEERS, value: {{ include "kqueuey.peers" . | quote }} }
            - { name: KQUEUEY_DRAIN_NOTICE_MS, value: {{ .Values.drainNotice | quote }} }
            - { name: KQUEUEY_DRAIN_TIMEOUT_MS, value: 25s }
            {{- if .Values.tls.clientSecret }}
            - { name: KQUEUEY_CLIENT_TLS_DIRECTORY, value: /tls/clients }
            {{- end }}
            {{- if .Values.tls.peerSecret }}
            - { name: KQUEUEY_PEER_TLS_DIRECTORY, value: /tls/peers }
            {{- end }}
            {{- range $name, $value := .Values.config }}
            - { name: {{ $name }}, value: {{ $value | quote }} }
            {{- end }}
          ports:
            - { name: http, containerPort: 9324 }
            - { name: peers, containerPort: 9325 }
          # Liveness does not depend on quorum, so a quorum loss does not cause restart loops.
          livenessProbe:
            httpGet: { path: /healthz, port: http, scheme: {{ include "kqueuey.scheme" . | upper }} }
            periodSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: http, scheme: {{ include "kqueuey.scheme" . | upper }} }
            periodSeconds: 2
          # Allows ten minutes for a node with a large data directory to start.
          startupProbe:
            httpGet: { path: /healthz, port: http, scheme: {{ include "kqueuey.scheme" . | upper }} }
            periodSeconds: 2
            failureThreshold: 300
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
            {{- with .Values.tls.clientSecret }}
            - { name: tls-clients, mountPath: /tls/clients, readOnly: true }
            {{- end }}
            {{- with .Values.tls.peerSecret }}
            - { name: tls-peers, mountPath: /tls/peers, readOnly: true }
            {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        {{- with .Values.tls.clientSecret }}
        - { name: tls-clients, secret: { secretName: {{ . }} } }
        {{- end }}
        {{- with .Values.tls.peerSecret }}
        - { name: tls-peers, secret: { secretName: {{ . }} } }
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: { storage: {{ .Values.storage.size }} }
