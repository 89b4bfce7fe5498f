# Preserves the quorum during evictions: one pod may be evicted at a time, and only while all others are ready.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "kqueuey.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "kqueuey.labels" . | nindent 6 }}
