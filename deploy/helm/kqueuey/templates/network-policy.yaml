{{- if include "kqueuey.hasNetworkPolicy" . }}
# The peer port checks no access keys, so only the release's own nodes may connect to it. The client port stays open.
# So does the probe port, because under a service mesh the kubelet's probes do not come from the pod's own machine.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}-peers
  labels: {{- include "kqueuey.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "kqueuey.labels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 9324, protocol: TCP }, { port: 9326, protocol: TCP }]
    - ports: [{ port: 9325, protocol: TCP }]
      from:
        - podSelector:
            matchLabels: {{- include "kqueuey.labels" . | nindent 14 }}
{{- end }}
