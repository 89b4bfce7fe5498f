{{- define "kqueuey.labels" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "kqueuey.scheme" -}}
{{ if .Values.tls.clientSecret }}https{{ else }}http{{ end }}
{{- end }}

{{- define "kqueuey.url" -}}
{{ include "kqueuey.scheme" . }}://{{ .Release.Name }}.{{ .Release.Namespace }}.svc:9324
{{- end }}

{{/*
The value of KQUEUEY_PEERS, with the stable DNS name of each initial pod: 1@NAME-0.NAME-nodes:9325,2@… It never changes.
Only the pods themselves resolve these names, so they need no namespace.
*/}}
{{- define "kqueuey.peers" -}}
{{- $name := .Release.Name -}}
{{- $peers := list -}}
{{- range $at := until (int (include "kqueuey.installed" . | fromYaml).initialNodes) -}}
{{- $peers = append $peers (printf "%d@%s-%d.%s-nodes:9325" (add1 $at) $name $at $name) -}}
{{- end -}}
{{- join "," $peers -}}
{{- end }}

{{/*
Describes what is already installed under the release's name, as YAML. A StatefulSet's claim template is immutable and
its claims outlive it, so their annotations record the cluster's id and initial size. Earlier charts wrote no annotations,
and used the release's name as the id. `helm template` cannot look anything up, so it must assume such a release.
*/}}
{{- define "kqueuey.installed" -}}
{{- $name := .Release.Name -}}
{{- $namespace := .Release.Namespace -}}
{{- $set := lookup "apps/v1" "StatefulSet" $namespace $name -}}
{{- $claims := lookup "v1" "PersistentVolumeClaim" $namespace "" -}}
{{- $claim := dict -}}
{{- $claimed := 0 -}}
{{- range $claims.items -}}
{{- if regexMatch (printf "^data-%s-[0-9]+$" (regexQuoteMeta $name)) .metadata.name -}}
{{- $claim = . -}}
{{- $claimed = max $claimed (add1 (regexFind "[0-9]+$" .metadata.name)) -}}
{{- end -}}
{{- end -}}
{{- $result := dict "connected" (not (empty $claims)) "claimed" $claimed -}}
{{- /* The pods remain while the StatefulSet is recreated with larger volumes. */ -}}
{{- $pod := dig "spec" "template" (lookup "v1" "Pod" $namespace (printf "%s-0" $name)) $set -}}
{{- $initialNodes := .Values.initialNodes | default .Values.nodes -}}
{{- $container := first (dig "spec" "containers" (list dict) $pod) -}}
{{- $_ := set $result "hasPods" (not (empty $pod)) -}}
{{- $_ := set $result "auth" (include "kqueuey.authSource" $container) -}}
{{- $_ := set $result "hasPlaintextPeers" (and $result.hasPods (empty $container.envFrom)) -}}
{{- range $container.env -}}
{{- if has .name (list "KQUEUEY_PEER_TLS_DIRECTORY" "KQUEUEY_CONFIG") }}{{ $_ := set $result "hasPlaintextPeers" false }}{{ end -}}
{{- if and (eq .name "KQUEUEY_PEERS") .value }}{{ $initialNodes = len (splitList "," .value) }}{{ end -}}
{{- end -}}
{{- if $set -}}
{{- $claim = first $set.spec.volumeClaimTemplates -}}
{{- $_ := set $result "claimTemplate" $claim -}}
{{- $_ := set $result "nodes" $set.spec.replicas -}}
{{- /* The chart has set an update strategy for as long as it has set minReadySeconds. */ -}}
{{- $_ := set $result "hasDefaultStrategy" (not $set.spec.minReadySeconds) -}}
{{- $shortUrl := printf `https://\$\(?POD_NAME\)?\.%s-nodes:` (regexQuoteMeta $name) -}}
{{- $_ := set $result "hasShortTlsNames" (regexMatch $shortUrl (toJson $set.spec.template)) -}}
{{- end -}}
{{- $isNew := and $result.connected (not $claim) -}}
{{- if $isNew }}{{ $initialNodes = .Values.nodes }}{{ end -}}
{{- $defaultId := ternary (printf "%s.%s" $name $namespace | trunc 100) $name $isNew -}}
{{- $_ := set $result "clusterId" (dig "metadata" "annotations" "kqueuey/cluster-id" $defaultId $claim) -}}
{{- $_ := set $result "initialNodes" (dig "metadata" "annotations" "kqueuey/nodes" $initialNodes $claim | int) -}}
{{- /* The annotation is immutable, so only the pod template shows that an upgrade has relaxed the spread. */ -}}
{{- $isRelaxed := not (contains "DoNotSchedule" (toJson (dig "spec" "topologySpreadConstraints" list $pod))) -}}
{{- /* After an uninstallation, nothing shows whether volumes share a machine, so only a chosen spread is kept. */ -}}
{{- if or (not $pod) (dig "metadata" "deletionTimestamp" "" $pod) -}}
{{- $isRelaxed = not (dig "metadata" "annotations" "kqueuey/host-spread-chosen" "" $claim) -}}
{{- end -}}
{{- $spread := dig "metadata" "annotations" "kqueuey/host-spread" "preferred" $claim -}}
{{- $_ := set $result "hostSpread" (ternary "preferred" $spread $isRelaxed) -}}
{{- toYaml $result -}}
{{- end }}

{{/* Fails if the cluster cannot safely get the size `nodes`. The scale-down hook checks the state of the nodes. */}}
{{- define "kqueuey.checkSize" -}}
{{- $installed := include "kqueuey.installed" . | fromYaml -}}
{{- $nodes := int .Values.nodes -}}
{{- $current := int $installed.nodes -}}
{{- $initial := int $installed.initialNodes -}}
{{- if or (lt $nodes 1) (gt $nodes 64) -}}
{{- fail (printf "nodes is %v, but it must be from 1 to 64" .Values.nodes) -}}
{{- else if gt $initial 15 -}}
{{- fail (printf "a cluster can be created with at most 15 nodes, not %d: install it with fewer, and then raise nodes" $initial) -}}
{{- else if and (lt $nodes 3) (lt $nodes (max $current $initial)) -}}
{{- fail (printf "nodes is %d, but a cluster cannot shrink below 3 nodes, because it would tolerate no failure. For a smaller cluster, restore a backup into a new release" $nodes) -}}
{{- else if and $installed.hasDefaultStrategy (ne $nodes $initial) -}}
{{- fail (printf "nodes is %d, but this release has %d and comes from an earlier chart. Upgrade it with nodes=%d first, and resize it when all pods run the new version" $nodes $initial $initial) -}}
{{- else if and (not $installed.claimTemplate) (lt $nodes (int $installed.claimed)) -}}
{{- fail (printf "nodes is %d, but the claim data-%s-%d exists and may belong to a member. Install the release with its previous number of nodes, and then resize it. If a scale-down left the claim behind, delete it" $nodes .Release.Name (sub (int $installed.claimed) 1)) -}}
{{- end -}}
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

{{/*
Is not empty if the scale-down hook refers to other objects, such as Secrets. Argo CD runs a pre-upgrade hook before it
creates any object, even in the first sync. Such a hook therefore runs in the default wave, and the StatefulSet follows it.
*/}}
{{- define "kqueuey.needsSyncWave" -}}
{{- with .Values -}}
{{- $secrets := or .tls.clientSecret .tls.peerSecret .accessKeysSecret .sealingKeySecret .imagePullSecrets -}}
{{- if and .initialNodes (or $secrets .serviceAccountName .priorityClassName .envFrom .extraEnv .extraVolumes) }}true{{ end -}}
{{- end -}}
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
{{- with include "kqueuey.auth" . }}{{ $_ := set $settings "KQUEUEY_AUTH" . }}{{ end -}}
{{- with include "kqueuey.authText" .Values.peerAuth }}{{ $_ := set $settings "KQUEUEY_PEER_AUTH" . }}{{ end -}}
{{- if .Values.accessKeysSecret -}}
{{- $_ := set $settings "KQUEUEY_ACCESS_KEYS_FILE" "/secrets/access-keys/access-keys.yaml" -}}
{{- end -}}
{{- if .Values.sealingKeySecret }}{{ $_ := set $settings "KQUEUEY_SEALING_KEY_FILE" "/secrets/sealing-key/sealing.key" }}{{ end -}}
{{- with .Values.backupTo }}{{ $_ := set $settings "KQUEUEY_BACKUP_TO" . }}{{ end -}}
{{- range $name, $value := .Values.config }}{{ $_ := set $settings $name $value }}{{ end -}}
{{- range $name, $value := pick $settings "KQUEUEY_AUTH" "KQUEUEY_PEER_AUTH" }}{{ $_ := set $settings $name (include "kqueuey.authText" $value) }}{{ end -}}
{{- range .Values.extraEnv }}{{ $_ := unset $settings .name }}{{ end -}}
{{- range $name, $value := $settings }}
{{- /* Helm reads every number in a values file as a float, and would print a large one with an exponent. */}}
{{ $name }}: {{ ternary (toJson $value) $value (kindIs "float64" $value) | quote }}
{{- end }}
{{- end }}
