{{- if .Values.serviceMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "kqueuey.labels" . | nindent 4 }}
spec:
  # Sets the job label to "kqueuey", which the alert rules and the dashboard select.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      {{- include "kqueuey.labels" . | nindent 6 }}
      app.kubernetes.io/component: nodes
  endpoints:
    - { port: http, path: /metrics, scheme: {{ include "kqueuey.scheme" . }}, interval: {{ .Values.serviceMonitor.interval }} }
{{- end }}
