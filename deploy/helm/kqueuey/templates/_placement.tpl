{{/*
Is not empty if two pods share a machine, or if a pod is pending because its volume ties it to the machine of another.
The scheduler's message reveals the latter. Reading the volume itself would need a permission outside the namespace.
*/}}
{{- define "kqueuey.sharesMachine" -}}
{{- $machines := list -}}
{{- range $at := until (int .Values.nodes) -}}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $.Release.Name $at) -}}
{{- with dig "spec" "nodeName" "" $pod }}{{ $machines = append $machines . }}{{ end -}}
{{- $status := dig "status" "conditions" list $pod | toJson -}}
{{- $isTied := regexMatch "(?i)volume('s)? node affinity|VolumeBinding" $status -}}
{{- if and $isTied (contains "topology spread constraints" $status) }}true{{ end -}}
{{- end -}}
{{- if ne (len $machines) (len (uniq $machines)) }}true{{ end -}}
{{- end }}

{{/*
The spread that applies. If local volumes tie two pods to one machine, a required spread leaves one of them pending as
soon as another machine is eligible. A release whose pods share a machine therefore keeps it only on request.
*/}}
{{- define "kqueuey.hostSpread" -}}
{{- $spread := (include "kqueuey.installed" . | fromYaml).hostSpread -}}
{{- if and (eq $spread "required") (include "kqueuey.sharesMachine" .) }}{{ $spread = "preferred" }}{{ end -}}
{{- .Values.hostSpread | default $spread -}}
{{- end }}

{{/* The fields of a node's pod that keep it away from the machines and zones of the others. */}}
{{- define "kqueuey.placement" -}}
{{- $spread := include "kqueuey.hostSpread" . -}}
{{- $host := "kubernetes.io/hostname" -}}
{{- $selector := dict "matchLabels" (include "kqueuey.labels" . | fromYaml) -}}
{{- $affinity := deepCopy (.Values.affinity | default dict) -}}
{{- $preferredKeys := .Values.topologyKeys | default list -}}
topologySpreadConstraints:
  {{- if eq $spread "required" }}
  {{- $preferredKeys = without $preferredKeys $host }}
  # Unlike required anti-affinity, this also schedules the pods if there are fewer machines than pods.
  - maxSkew: 1
    topologyKey: {{ $host }}
    whenUnsatisfiable: DoNotSchedule
    nodeTaintsPolicy: Honor
    labelSelector: {{ toJson $selector }}
  {{- else if eq $spread "preferred" }}
  {{- /* The scheduler ignores all the constraints below on a machine that lacks one of their labels, such as the zone. */}}
  {{- $field := "preferredDuringSchedulingIgnoredDuringExecution" }}
  {{- $term := dict "weight" 100 "podAffinityTerm" (dict "topologyKey" $host "labelSelector" $selector) }}
  {{- $rules := $affinity.podAntiAffinity | default dict }}
  {{- $_ := set $affinity "podAntiAffinity" (set $rules $field (append (get $rules $field | default list) $term)) }}
  {{- else }}
  {{- fail (printf "hostSpread must be required or preferred, not %s" $spread) }}
  {{- end }}
  {{- range $preferredKeys }}
  - maxSkew: 1
    topologyKey: {{ . }}
    whenUnsatisfiable: ScheduleAnyway
    labelSelector: {{ toJson $selector }}
  {{- end }}
{{- with $affinity }}
affinity: {{ toJson . }}
{{- end }}
{{- end }}
