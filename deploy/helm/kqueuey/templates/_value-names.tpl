{{/*
Fails if the name of a value is a near miss of a known one. Helm ignores unknown values, so a misspelt tls.peerSecret
would leave the peer port in plaintext. Other unknown names pass, because parent charts and deployment tools add their own.
*/}}
{{- define "kqueuey.checkValueNames" -}}
{{- $sections := dict
  "" (list "nodes" "initialNodes" "clusterId" "image" "imagePullSecrets" "config" "storage" "resources" "tls"
    "auth" "peerAuth" "accessKeysSecret" "sealingKeySecret" "networkPolicy" "backupTo" "updateStrategy" "maintenance"
    "drainNotice" "terminationGracePeriodSeconds" "hostSpread" "topologyKeys" "podSecurityContext" "nodeSelector"
    "tolerations" "affinity" "priorityClassName" "serviceAccountName" "podLabels" "podAnnotations" "extraEnv" "envFrom"
    "extraVolumes" "extraVolumeMounts" "scaleDownPodAnnotations" "serviceMonitor")
  "image." (list "repository" "tag" "pullPolicy")
  "storage." (list "size" "className")
  "tls." (list "clientSecret" "peerSecret")
  "serviceMonitor." (list "enabled" "interval" "labels" "accessKeySecret" "tlsConfig" "queues") -}}
{{- $problems := list -}}
{{- range $prefix, $known := $sections -}}
{{- range $name, $value := ternary $.Values (get $.Values (trimSuffix "." $prefix) | default dict) (empty $prefix) -}}
{{- if and $value (not (has $name $known)) -}}
{{- $pattern := include "kqueuey.nearMissPattern" $name -}}
{{- range $known -}}
{{- if regexMatch $pattern (lower .) -}}
{{- $problems = append $problems (printf "unknown value %s%s: did you mean %s%s?" $prefix $name $prefix .) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- with $problems }}{{ fail (join " " .) }}{{ end -}}
{{- end }}

{{/*
A regular expression for the lower-case names that differ from this one by one added, missing, changed or swapped letter.
It also ignores separators, and a plural or "Name" after "Secret".
*/}}
{{- define "kqueuey.nearMissPattern" -}}
{{- $name := regexReplaceAll "secret(s|name)$" (regexReplaceAll "[^a-z0-9]" (lower .) "") "secret" -}}
{{- $variants := list (printf "%s.?" $name) -}}
{{- range $at, $letter := splitList "" $name -}}
{{- $head := substr 0 $at $name -}}
{{- $tail := trimPrefix (print $head $letter) $name -}}
{{- $next := trunc 1 $tail -}}
{{- $variants = concat $variants (list (print $head ".?" $letter "?" $tail) (print $head $next $letter (trimPrefix $next $tail))) -}}
{{- end -}}
^({{ join "|" $variants }})$
{{- end }}
