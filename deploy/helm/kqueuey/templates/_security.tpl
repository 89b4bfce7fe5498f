{{/* The chart's defaults for authentication and for the peer port. An upgrade never opens a release that was closed. */}}

{{/* Renders an authentication mode. YAML reads an unquoted `off` as false. */}}
{{- define "kqueuey.authText" -}}
{{- if kindIs "bool" . }}{{ ternary "true" "off" . }}{{ else }}{{ . | default "" }}{{ end -}}
{{- end }}

{{/*
Describes how a container with these `env` and `envFrom` gets its authentication mode. The result is the value of
KQUEUEY_AUTH, `hidden` if the mode may come from a source that the chart cannot read, or nothing.
*/}}
{{- define "kqueuey.authSource" -}}
{{- $variables := dict -}}
{{- range .env }}{{ $_ := set $variables .name (include "kqueuey.authText" .value | default "hidden") }}{{ end -}}
{{- $variables.KQUEUEY_AUTH | default (ternary "hidden" "" (or (not (empty .envFrom)) (hasKey $variables "KQUEUEY_CONFIG"))) -}}
{{- end }}

{{/*
The value that the chart gives KQUEUEY_AUTH, or nothing if the nodes get their mode in another way. It fails if the
values make no choice, unless the installed release can continue as it is.
*/}}
{{- define "kqueuey.auth" -}}
{{- /* A misspelt name must be reported before the missing choice that it causes. */ -}}
{{- include "kqueuey.checkValueNames" . -}}
{{- $auth := include "kqueuey.authText" .Values.auth -}}
{{- $env := .Values.extraEnv | default list -}}
{{- range $name, $value := .Values.config }}{{ $env = prepend $env (dict "name" $name "value" $value) }}{{ end -}}
{{- $hasVariable := false -}}
{{- range $env }}{{ if eq .name "KQUEUEY_AUTH" }}{{ $hasVariable = true }}{{ end }}{{ end -}}
{{- $wanted := include "kqueuey.authSource" (dict "env" $env "envFrom" .Values.envFrom) -}}
{{- $installed := include "kqueuey.installed" . | fromYaml -}}
{{- if not (has $auth (list "" "off" "all")) -}}
{{- fail (printf "auth must be off or all, not %s" $auth) -}}
{{- else if and .Values.accessKeysSecret (eq $auth "off") -}}
{{- fail "accessKeysSecret is set but auth is off: set auth to all, or remove one of them" -}}
{{- else if .Values.accessKeysSecret -}}
all
{{- else if or $auth $hasVariable -}}
{{- $auth -}}
{{- else if and $installed.hasPods (has $installed.auth (list "" "off")) (not $wanted) -}}
off
{{- else if not (and $installed.hasPods (eq $installed.auth "hidden") $wanted) -}}
{{- fail "choose how clients authenticate: set accessKeysSecret to require access keys, or set auth: off to let anyone who can reach the pods read and delete every queue. If envFrom or a configuration file provides the keys, set auth: all. See docs/operate/kubernetes.md" -}}
{{- end -}}
{{- end }}

{{/*
Fails if the nodes would exit because of their peer settings, or if a restarted node could not connect to the others. The
chart generates no certificate, because a tool that uses `helm template` would replace it in every sync. A release whose
authentication mode the chart cannot read counts as one with access keys.
*/}}
{{- define "kqueuey.checkPeerPort" -}}
{{- $installed := include "kqueuey.installed" . | fromYaml -}}
{{- $settings := include "kqueuey.settings" . | fromYaml -}}
{{- range .Values.extraEnv }}{{ $_ := set $settings .name (include "kqueuey.authText" .value | default "hidden") }}{{ end -}}
{{- $peerAuth := $settings.KQUEUEY_PEER_AUTH | default "" -}}
{{- $hasTls := hasKey $settings "KQUEUEY_PEER_TLS_DIRECTORY" -}}
{{- $isRolling := and (gt (int $installed.nodes) 1) (ne (toString .Values.updateStrategy) "OnDelete") (not .Values.maintenance) -}}
{{- $steps := "To turn on peer TLS in a running release without downtime, upgrade it with both tls.peerSecret and peerAuth: off, and then again without peerAuth. See docs/operate/kubernetes.md" -}}
{{- if not (has $peerAuth (list "" "off" "hidden")) -}}
{{- fail (printf "peerAuth must be off or empty, not %s" $peerAuth) -}}
{{- else if and $peerAuth (eq (toString .Values.image.tag) "2.0.0") -}}
{{- fail "the image 2.0.0 exits because it does not know the setting peerAuth: use the chart of 2.0.0 with that image, for example with helm rollback" -}}
{{- else if not (or $peerAuth $hasTls (eq (toString $settings.KQUEUEY_AUTH) "off")) -}}
{{- fail (printf "choose how the nodes authenticate each other, because the peer port checks no access keys: set tls.peerSecret, or set peerAuth: off if a NetworkPolicy or a service mesh protects that port. %s" $steps) -}}
{{- else if and $hasTls (not $peerAuth) $installed.hasPlaintextPeers $isRolling -}}
{{- fail (printf "the running nodes have no peer certificate, so a node that requires one could not connect to them. %s" $steps) -}}
{{- end -}}
{{- end }}

{{/*
Is not empty if the release has a NetworkPolicy. An upgrade adds none by default, because policies are additive: this one
would open the client port to callers that the operator's own policies keep out.
*/}}
{{- define "kqueuey.hasNetworkPolicy" -}}
{{- $value := .Values.networkPolicy -}}
{{- if kindIs "bool" $value -}}
{{- if $value }}true{{ end -}}
{{- else if not (kindIs "invalid" $value) -}}
{{- fail (printf "networkPolicy must be true or false, not %v" $value) -}}
{{- else if .Release.IsInstall -}}
true
{{- else -}}
{{- $policy := lookup "networking.k8s.io/v1" "NetworkPolicy" .Release.Namespace (printf "%s-peers" .Release.Name) -}}
{{- if eq (dig "metadata" "annotations" "meta.helm.sh/release-name" "" $policy) .Release.Name }}true{{ end -}}
{{- end -}}
{{- end }}
