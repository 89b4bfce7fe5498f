{{- $installed := include "kqueuey.installed" . | fromYaml }}
{{- $settings := include "kqueuey.settings" . | fromYaml }}
{{- include "kqueuey.checkSize" . }}
{{- include "kqueuey.checkPeerPort" . }}
{{- if not (has (.Values.updateStrategy | default "RollingUpdate") (list "RollingUpdate" "OnDelete")) }}
{{- fail (printf "updateStrategy must be RollingUpdate or OnDelete, not %v" .Values.updateStrategy) }}
{{- end }}
{{- $isManual := eq (toString .Values.updateStrategy) "OnDelete" }}
{{- $blockingPods := include "kqueuey.blockingPods" . }}
{{- if and $blockingPods (not $isManual) (not .Values.maintenance) }}
{{- fail (printf "a rolling update could cause a quorum loss, because these pods are not ready: %s. Repeat the upgrade when they are ready. If they need the new values, upgrade with updateStrategy: OnDelete, and delete them" $blockingPods) }}
{{- end }}
# The cluster's nodes: one pod and one persistent volume each.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "kqueuey.labels" . | nindent 4 }}
  {{- if include "kqueuey.needsSyncWave" . }}
  annotations: { argocd.argoproj.io/sync-wave: "1" }
  {{- end }}
spec:
  replicas: {{ .Values.nodes }}
  serviceName: {{ .Release.Name }}-nodes
  # No pod is ready without a quorum, so an ordered start would wait for the first pod forever.
  podManagementPolicy: Parallel
  # Longer than DNS caches keep the previous address of a restarted pod.
  minReadySeconds: 35
  updateStrategy:
    {{- $isHeld := or $isManual $blockingPods }}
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
        {{- include "kqueuey.podLabels" .Values.podLabels | trim | nindent 8 }}
      {{- with .Values.podAnnotations }}
      annotations: {{- include "kqueuey.textMap" . | trim | nindent 8 }}
      {{- end }}
    spec:
      {{- include "kqueuey.podSettings" . | nindent 6 }}
      {{- include "kqueuey.placement" . | nindent 6 }}
      # Must exceed drainTimeoutMs, so that a graceful shutdown can finish.
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds | default 30 }}
      containers:
        - name: kqueuey
          {{- include "kqueuey.containerSettings" . | nindent 10 }}
          # The initial nodes take their ids from the pods' ordinals. Every later pod joins, and the cluster assigns its id.
          # Nothing here depends on `nodes`, so a resize restarts no pod. Exit code 2 comes from an image that lacks the
          # join step, or from an invalid setting that the node then reports itself.
          # As PID 1, the shell ignores SIGTERM without a trap. A trap interrupts `wait`, but not a foreground command.
          command: [sh, -c]
          args:
            - |
              trap 'exit 143' TERM
              {{- if .Values.maintenance }}
              sleep infinity & wait
              {{- else }}
              export KQUEUEY_NODE_ID=$((${POD_NAME##*-} + 1))
              export KQUEUEY_PEER_ADDRESS="${KQUEUEY_PEER_ADDRESS:-$POD_NAME.{{ .Release.Name }}-nodes:9325}"
              if [ -n "$CHART_POD_ZONE" ]; then export KQUEUEY_ZONE="${KQUEUEY_ZONE:-$CHART_POD_ZONE}"; fi
              export KQUEUEY_PROBE_LISTEN="${KQUEUEY_PROBE_LISTEN:-0.0.0.0:9326}"
              # The image listens only on IPv4, because a kernel may lack IPv6.
              case "$CHART_POD_IP" in *:*)
                if [ "$KQUEUEY_CLIENT_LISTEN" = 0.0.0.0:9324 ]; then export KQUEUEY_CLIENT_LISTEN='[::]:9324'; fi
                if [ "$KQUEUEY_PEER_LISTEN" = 0.0.0.0:9325 ]; then export KQUEUEY_PEER_LISTEN='[::]:9325'; fi
                if [ "$KQUEUEY_PROBE_LISTEN" = 0.0.0.0:9326 ]; then export KQUEUEY_PROBE_LISTEN='[::]:9326'; fi
              esac
              if [ "$KQUEUEY_NODE_ID" -gt {{ $installed.initialNodes }} ]; then
                unset KQUEUEY_PEERS
                export KQUEUEY_JOIN={{ include "kqueuey.url" . }}
              fi
              kqueuey statefulset join --endpoint {{ include "kqueuey.url" . }} &
              wait $! || [ $? -eq 2 ] || exit 1
              exec kqueuey serve
              {{- end }}
          ports:
            - { name: http, containerPort: 9324 }
            - { name: peers, containerPort: 9325 }
            # On the client port, a probe would wait behind the connections of an overload.
            - { name: probes, containerPort: 9326 }
          readinessProbe:
            httpGet: { path: /readyz, port: probes }
            timeoutSeconds: 3
            periodSeconds: 2
          {{- if not .Values.maintenance }}
          # Liveness does not depend on quorum, so a quorum loss does not cause restart loops.
          livenessProbe:
            httpGet: { path: /healthz, port: probes }
            timeoutSeconds: 3
            periodSeconds: 10
            failureThreshold: 6
          # Allows ten minutes for a node with a large data directory to start.
          startupProbe:
            httpGet: { path: /healthz, port: probes }
            timeoutSeconds: 3
            periodSeconds: 2
            failureThreshold: 300
          {{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /data }
            {{- include "kqueuey.volumeMounts" . | nindent 12 }}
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
          kqueuey/host-spread: {{ include "kqueuey.hostSpread" . }}
          {{- if .Values.hostSpread }}
          kqueuey/host-spread-chosen: "true"
          {{- end }}
          kqueuey/nodes: {{ $installed.initialNodes | quote }}
        {{- end }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests: { storage: {{ dig "claimTemplate" "spec" "resources" "requests" "storage" .Values.storage.size $installed }} }
