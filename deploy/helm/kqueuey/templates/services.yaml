# The Service for clients. It routes only to nodes that are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "kqueuey.labels" . | nindent 4 }}
spec:
  selector: {{- include "kqueuey.labels" . | nindent 4 }}
  ports:
    - { name: http, port: 9324, targetPort: http }
---
# The headless Service for peer connections. No node is ready until a quorum has connected, so the nodes' DNS names
# must resolve before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  labels:
    {{- include "kqueuey.labels" . | nindent 4 }}
    app.kubernetes.io/component: nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "kqueuey.labels" . | nindent 4 }}
  ports:
    - { name: http, port: 9324, targetPort: http }
    - { name: peers, port: 9325, targetPort: peers }
