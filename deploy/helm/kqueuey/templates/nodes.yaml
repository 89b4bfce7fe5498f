{{- $installed := include "kqueuey.installed" . | fromYaml }}
{{- $settings := include "kqueuey.settings" . | fromYaml }}
{{- if and $installed.nodes (ne (int $installed.nodes) (int .Values.nodes)) }}
{{- fail (printf "nodes is %d, but this cluster was created with %d. To change its size, restore a backup into a new release: see docs/operate/kubernetes.md" (int .Values.nodes) (int $installed.nodes)) }}
{{- end }}
{{- if not (has (.Values.updateStrategy | default "RollingUpdate") (list "RollingUpdate" "OnDelete")) }}
{{- fail (printf "updateStrategy must be RollingUpdate or OnDelete, not %v" .Values.updateStrategy) }}
{{- end }}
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
  # Longer than DNS caches keep the previous address of a restarted pod.
  minReadySeconds: 35
  updateStrategy:
    {{- $isHeld := or (eq (toString .Values.updateStrategy) "OnDelete") (include "kqueuey.blockingPods" .) }}
    {{- if and $isHeld $installed.hasDefaultStrategy }}
    # Server-side apply cannot remove the default partition that an earlier chart left, so the partition holds the update.
    type: RollingUpdate
    rollingUpdate: { partition: {{ .Values.nodes }} }
    {{- else if $isHeld }}
    type: OnDelete
    rollingUpdate: null
    {{- else }}
    type: RollingUpdate
    # Without this field, Kubernetes would recreate a deleted pod with the previous values.
    rollingUpdate: { partition: 0 }
    {{- end }}
  selector:
    matchLabels: {{- include "kqueuey.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "kqueuey.labels" . | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      {{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" "affinity" "priorityClassName" "serviceAccountName" }}
      {{- with get $.Values $field }}
      {{ $field }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      # A Service named kqueuey would inject KQUEUEY_* variables, which look like configuration settings.
      enableServiceLinks: false
      # Must exceed drainTimeoutMs, so that a graceful shutdown can finish.
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | default 30 }}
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
              {{- if .Values.maintenance }}
              trap exit TERM
              sleep infinity & wait
              {{- else }}
              export KQUEUEY_NODE_ID=$((${POD_NAME##*-} + 1))
              exec kqueuey serve
              {{- end }}
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            {{- range $name, $value := $settings }}
            - { name: {{ $name }}, value: {{ $value | quote }} }
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          {{- with .Values.envFrom }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - { name: http, containerPort: 9324 }
            - { name: peers, containerPort: 9325 }
          readinessProbe:
            httpGet: { path: /readyz, port: http, scheme: {{ include "kqueuey.scheme" . | upper }} }
            periodSeconds: 2
          {{- if not .Values.maintenance }}
          # Liveness does not depend on quorum, so a quorum loss does not cause restart loops.
          livenessProbe:
            httpGet: { path: /healthz, port: http, scheme: {{ include "kqueuey.scheme" . | upper }} }
            periodSeconds: 10
            failureThreshold: 6
          # Allows ten minutes for a node with a large data directory to start.
          startupProbe:
            httpGet: { path: /healthz, port: http, scheme: {{ include "kqueuey.scheme" . | upper }} }
            periodSeconds: 2
            failureThreshold: 300
          {{- end }}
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
            {{- with .Values.accessKeysSecret }}
            - { name: access-keys, mountPath: /secrets/access-keys, readOnly: true }
            {{- end }}
            {{- with .Values.sealingKeySecret }}
            - { name: sealing-key, mountPath: /secrets/sealing-key, readOnly: true }
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        {{- with .Values.tls.clientSecret }}
        - { name: tls-clients, secret: { secretName: {{ . }} } }
        {{- end }}
        {{- with .Values.tls.peerSecret }}
        - { name: tls-peers, secret: { secretName: {{ . }} } }
        {{- end }}
        {{- with .Values.accessKeysSecret }}
        - { name: access-keys, secret: { secretName: {{ quote . }} } }
        {{- end }}
        {{- with .Values.sealingKeySecret }}
        - { name: sealing-key, secret: { secretName: {{ quote . }} } }
        {{- end }}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  # The template is immutable, so an upgrade keeps its annotations and its size.
  volumeClaimTemplates:
    - metadata:
        name: data
        {{- if $installed.claimTemplate }}
        {{- with $installed.claimTemplate.metadata.annotations }}
        annotations: {{ toJson . }}
        {{- end }}
        {{- else if $installed.connected }}
        annotations:
          kqueuey/cluster-id: {{ $settings.KQUEUEY_CLUSTER_ID | default $installed.clusterId | quote }}
          kqueuey/nodes: {{ .Values.nodes | quote }}
        {{- end }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: { storage: {{ dig "claimTemplate" "spec" "resources" "requests" "storage" .Values.storage.size $installed }} }
