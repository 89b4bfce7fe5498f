{{/* The parts of a pod's specification that the nodes share with the scale-down hook. */}}

{{- define "kqueuey.podSettings" -}}
# A Service named kqueuey would inject KQUEUEY_* variables, which look like configuration settings.
enableServiceLinks: false
{{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" "serviceAccountName" }}
{{- with get $.Values $field }}
{{ $field }}: {{ toJson . }}
{{- end }}
{{- end }}
securityContext:
  runAsNonRoot: true
  runAsUser: 1000
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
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
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{- define "kqueuey.containerSettings" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
env:
  - name: POD_NAME
    valueFrom: { fieldRef: { fieldPath: metadata.name } }
  {{- range $name, $value := include "kqueuey.settings" . | fromYaml }}
  - { name: {{ $name }}, value: {{ $value | quote }} }
  {{- end }}
  {{- with .Values.extraEnv }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- with .Values.envFrom }}
envFrom: {{- toYaml . | nindent 2 }}
{{- end }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{- define "kqueuey.volumeMounts" -}}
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
{{ toYaml . }}
{{- end }}
{{- end }}
