{{- define "kqueuey.labels" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "kqueuey.scheme" -}}
{{ if .Values.tls.clientSecret }}https{{ else }}http{{ end }}
{{- end }}

{{/*
The value of KQUEUEY_PEERS, with each pod's stable DNS name: 1@NAME-0.NAME-nodes:9325,2@… Only the pods themselves
resolve these names, so they need no namespace.
*/}}
{{- define "kqueuey.peers" -}}
{{- $name := .Release.Name -}}
{{- $peers := list -}}
{{- range $at := until (int .Values.nodes) -}}
{{- $peers = append $peers (printf "%d@%s-%d.%s-nodes:9325" (add1 $at) $name $at $name) -}}
{{- end -}}
{{- join "," $peers -}}
{{- end }}

{{/*
Describes what is already installed under the release's name, as YAML. A StatefulSet's claim template is immutable and
its claims outlive it, so their annotations record the cluster's id and size. Earlier charts wrote no annotations,
and used the release's name as the id. `helm template` cannot look anything up, so it must assume such a release.
*/}}
{{- define "kqueuey.installed" -}}
{{- $name := .Release.Name -}}
{{- $namespace := .Release.Namespace -}}
{{- $set := lookup "apps/v1" "StatefulSet" $namespace $name -}}
{{- $claims := lookup "v1" "PersistentVolumeClaim" $namespace "" -}}
{{- $claim := dict -}}
{{- range $claims.items -}}
{{- if regexMatch (printf "^data-%s-[0-9]+$" (regexQuoteMeta $name)) .metadata.name }}{{ $claim = . }}{{ end -}}
{{- end -}}
{{- $result := dict "connected" (not (empty $claims)) -}}
{{- if $set -}}
{{- $claim = first $set.spec.volumeClaimTemplates -}}
{{- $_ := set $result "claimTemplate" $claim -}}
{{- range (first $set.spec.template.spec.containers).env -}}
{{- if and (eq .name "KQUEUEY_PEERS") .value }}{{ $_ := set $result "nodes" (len (splitList "," .value)) }}{{ end -}}
{{- end -}}
{{- /* The chart has set an update strategy for as long as it has set minReadySeconds. */ -}}
{{- $_ := set $result "hasDefaultStrategy" (not $set.spec.minReadySeconds) -}}
{{- $shortUrl := printf `https://\$\(?POD_NAME\)?\.%s-nodes:` (regexQuoteMeta $name) -}}
{{- $_ := set $result "hasShortTlsNames" (regexMatch $shortUrl (toJson $set.spec.template)) -}}
{{- end -}}
{{- $isNew := and $result.connected (not $claim) -}}
{{- $defaultId := ternary (printf "%s.%s" $name $namespace | trunc 100) $name $isNew -}}
{{- $_ := set $result "clusterId" (dig "metadata" "annotations" "kqueuey/cluster-id" $defaultId $claim) -}}
{{- $_ := set $result "nodes" (dig "metadata" "annotations" "kqueuey/nodes" $result.nodes $claim) -}}
{{- toYaml $result -}}
{{- end }}

{{/*
Names the pods that are down, if a rolling update would stop another pod before it reaches them. With parallel pod
management, Kubernetes updates pods from the highest ordinal downwards, and ignores both the state of the lower ones
and the disruption budget.
*/}}
{{- define "kqueuey.blockingPods" -}}
{{- $down := list -}}
{{- $blocking := list -}}
{{- range $at := until (int .Values.nodes) -}}
{{- $name := printf "%s-%d" $.Release.Name $at -}}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace $name -}}
{{- $isReady := false -}}
{{- range dig "status" "conditions" list $pod -}}
{{- if and (eq .type "Ready") (eq .status "True") (not $pod.metadata.deletionTimestamp) }}{{ $isReady = true }}{{ end -}}
{{- end -}}
{{- if $isReady }}{{ $blocking = $down }}{{ else }}{{ $down = append $down $name }}{{ end -}}
{{- end -}}
{{- join ", " $blocking -}}
{{- end }}

{{/* The nodes' settings as a YAML map of strings: the chart's defaults, overridden by `config` and `extraEnv`. */}}
{{- define "kqueuey.settings" -}}
{{- $installed := include "kqueuey.installed" . | fromYaml -}}
{{- $domain := printf "%s-nodes.%s.svc" .Release.Name .Release.Namespace -}}
{{- /* The certificate of such a release may not list the names with the namespace. */ -}}
{{- if $installed.hasShortTlsNames }}{{ $domain = printf "%s-nodes" .Release.Name }}{{ end -}}
{{- $settings := dict
  "KQUEUEY_CLUSTER_ID" (.Values.clusterId | default $installed.clusterId)
  "KQUEUEY_CLIENT_URL" (printf "%s://$(POD_NAME).%s:9324" (include "kqueuey.scheme" .) $domain)
  "KQUEUEY_PEERS" (include "kqueuey.peers" .)
  "KQUEUEY_DRAIN_NOTICE_MS" .Values.drainNotice
  "KQUEUEY_DRAIN_TIMEOUT_MS" "25s" -}}
{{- if .Values.tls.clientSecret }}{{ $_ := set $settings "KQUEUEY_CLIENT_TLS_DIRECTORY" "/tls/clients" }}{{ end -}}
{{- if .Values.tls.peerSecret }}{{ $_ := set $settings "KQUEUEY_PEER_TLS_DIRECTORY" "/tls/peers" }}{{ end -}}
{{- if .Values.accessKeysSecret -}}
{{- $_ := set $settings "KQUEUEY_AUTH" "all" -}}
{{- $_ := set $settings "KQUEUEY_ACCESS_KEYS_FILE" "/secrets/access-keys/access-keys.yaml" -}}
{{- end -}}
{{- if .Values.sealingKeySecret }}{{ $_ := set $settings "KQUEUEY_SEALING_KEY_FILE" "/secrets/sealing-key/sealing.key" }}{{ end -}}
{{- range $name, $value := .Values.config }}{{ $_ := set $settings $name $value }}{{ end -}}
{{- range .Values.extraEnv }}{{ $_ := unset $settings .name }}{{ end -}}
{{- range $name, $value := $settings }}
{{- /* Helm reads every number in a values file as a float, and would print a large one with an exponent. */}}
{{ $name }}: {{ ternary (toJson $value) $value (kindIs "float64" $value) | quote }}
{{- end }}
{{- end }}
