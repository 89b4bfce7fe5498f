{{- define "kqueuey.labels" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "kqueuey.scheme" -}}
{{ if .Values.tls.clientSecret }}https{{ else }}http{{ end }}
{{- end }}

{{/* The value of KQUEUEY_PEERS, with each pod's stable DNS name: 1@NAME-0.NAME-nodes:9325,2@… */}}
{{- define "kqueuey.peers" -}}
{{- $name := .Release.Name -}}
{{- $peers := list -}}
{{- range $at := until (int .Values.nodes) -}}
{{- $peers = append $peers (printf "%d@%s-%d.%s-nodes:9325" (add1 $at) $name $at $name) -}}
{{- end -}}
{{- join "," $peers -}}
{{- end }}
