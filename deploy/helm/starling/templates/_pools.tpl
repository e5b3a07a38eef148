{{/* The `roles` of a node or a policy, sorted and with commas. */}}
{{- define "starling.roles" -}}
{{- $roles := .roles }}
{{- if kindIs "invalid" $roles }}{{ $roles = list "room" "record" "transcode" }}{{ end }}
{{- if kindIs "string" $roles }}{{ $roles = nospace $roles | splitList "," | compact }}{{ end }}
{{- range $roles }}
{{- if not (has . (list "room" "record" "transcode")) }}
{{- fail (printf "%q is no role: roles are room, record and transcode" (toString .)) }}
{{- end }}
{{- end }}
{{- $roles | uniq | sortAlpha | join "," }}
{{- end }}

{{/* `hpa`, `keda` or empty. */}}
{{- define "starling.autoscaler" -}}
{{- $kind := (.Values.autoscaler | default dict).kind | default "" }}
{{- if not (has $kind (list "" "hpa" "keda")) }}
{{- fail (printf "autoscaler.kind is %q, but must be hpa, keda or empty" (toString $kind)) }}
{{- end }}
{{- $kind }}
{{- end }}

{{/* Port of the metrics, which only an autoscaler needs. */}}
{{- define "starling.metricsPort" -}}
{{- if include "starling.autoscaler" . }}
{{- $config := .Values.config | default dict }}
{{- $port := $config.prometheus_port | default ($config.prometheus | default dict).port }}
{{- if not $port }}{{ fail "an autoscaler needs the metrics of the nodes: set config.prometheus.port" }}{{ end }}
{{- int $port }}
{{- end }}
{{- end }}

{{/*
All StatefulSets as a JSON list: the first one, then those of `pools`. Besides its values, each has

  name, selector   of its objects and pods
  flags            of its nodes, in addition to the common ones
  hasNodePorts     whether each pod has a Service for its media
  policy           name, min and max of its entry in config.scaling.pools, if an autoscaler sizes it
  most             highest number of pods
*/}}
{{- define "starling.pools" -}}
{{- $config := .Values.config | default dict }}
{{- $name := include "starling.name" . }}
{{- $selector := include "starling.selector" . | fromYaml }}
{{- $common := pick .Values "drainSeconds" "storage" "env" "resources" "nodeSelector" "tolerations" "podAnnotations" }}
{{- $first := dict "name" $name "selector" $selector "roles" (include "starling.roles" $config) "replicas" .Values.replicas }}
{{- $_ := set $first "hasNodePorts" (not .Values.media.hostNetwork) }}
{{- $pools := list (merge $first (pick .Values.media "firstPort" "minServices") (deepCopy $common)) }}

{{- $known := list "roles" "replicas" "capacity" "firstPort" "minServices" "drainSeconds" "storage" "env" "resources" "nodeSelector" "tolerations" "podAnnotations" }}
{{- range $key, $values := .Values.pools }}
{{- if not (regexMatch "^[a-z0-9]([a-z0-9-]*[a-z0-9])?$" $key) }}
{{- fail (printf "pools.%s: a name has lower-case letters, digits and hyphens" $key) }}
{{- end }}
{{- if not ($values | default dict).roles }}{{ fail (printf "pools.%s needs roles" $key) }}{{ end }}
{{- $pool := deepCopy $common }}
{{- $_ := set $pool "replicas" 1 }}
{{- range $setting, $value := $values }}
{{- if not (has $setting $known) }}
{{- fail (printf "pools.%s.%s is unknown: a pool has %s" $key $setting (join ", " $known)) }}
{{- end }}
{{- $_ := set $pool $setting $value }}
{{- end }}
{{- $_ := set $pool "storage" (mergeOverwrite (deepCopy $common.storage) ($values.storage | default dict)) }}
{{- $_ := set $pool "name" (printf "%s-%s" $name $key) }}
{{- if gt (len $pool.name) 52 }}
{{- fail (printf "pools.%s: Kubernetes starts no pods for %s, whose name has more than 52 characters" $key $pool.name) }}
{{- end }}
{{- /* The selector of the first StatefulSet cannot change. If it matched these pods, autoscalers and evictions would fail. */}}
{{- $_ := set $pool "selector" (merge (dict "app.kubernetes.io/name" "starling-pool" "app.kubernetes.io/component" $key) $selector) }}
{{- $_ := set $pool "roles" (include "starling.roles" $values) }}
{{- $_ := set $pool "flags" (list (printf "--roles=%s" $pool.roles)) }}
{{- with $values.capacity }}
{{- $parts := list . }}
{{- if kindIs "map" . }}
{{- if omit . "cpu" "egress" }}{{ fail (printf "pools.%s.capacity may have only cpu and egress" $key) }}{{ end }}
{{- $parts = list .cpu .egress }}
{{- end }}
{{- $_ := set $pool "flags" (append $pool.flags (printf "--capacity=%s" (join "," $parts))) }}
{{- end }}
{{- $_ := set $pool "hasNodePorts" (and (not $.Values.media.hostNetwork) (contains "room" $pool.roles)) }}
{{- if and $pool.hasNodePorts (not $pool.firstPort) }}
{{- fail (printf "pools.%s hosts rooms without the host network, and needs a firstPort of its own" $key) }}
{{- end }}
{{- $pools = append $pools $pool }}
{{- end }}

{{- $byRoles := dict }}
{{- range $pools }}
{{- if hasKey $byRoles .roles }}
{{- fail (printf "%s and %s have the same roles (%s), but each pool needs its own" (get $byRoles .roles).name .name .roles) }}
{{- end }}
{{- $_ := set $byRoles .roles . }}
{{- $_ := set . "most" (int .replicas) }}
{{- end }}

{{- if include "starling.autoscaler" . }}
{{- $policies := ($config.scaling | default dict).pools }}
{{- if not $policies }}{{ fail "an autoscaler needs a policy in config.scaling.pools" }}{{ end }}
{{- range $key, $policy := $policies }}
{{- $policy = $policy | default dict }}
{{- $roles := include "starling.roles" $policy }}
{{- $pool := get $byRoles $roles }}
{{- if not $pool }}
{{- fail (printf "no StatefulSet has the roles of config.scaling.pools.%s (%s): set them in config.roles or in pools" $key $roles) }}
{{- end }}
{{- if $pool.policy }}{{ fail (printf "config.scaling.pools.%s and %s have the same roles" $key $pool.policy.name) }}{{ end }}
{{- $max := int $policy.max }}
{{- $min := kindIs "invalid" $policy.min | ternary (contains "room" $roles | ternary 3 1 | min $max) $policy.min | int }}
{{- if or (lt $min 1) (lt $max $min) }}
{{- fail (printf "config.scaling.pools.%s needs a min of at least 1, and a max of at least its min" $key) }}
{{- end }}
{{- $_ := set $pool "policy" (dict "name" $key "min" $min "max" $max) }}
{{- $_ := set $pool "most" $max }}
{{- end }}
{{- end }}

{{- $ports := dict }}
{{- range $pool := $pools }}
{{- if .hasNodePorts }}
{{- range until (max .most (int .minServices) | int) }}
{{- $port := add $pool.firstPort . | toString }}
{{- if hasKey $ports $port }}
{{- fail (printf "%s and %s both need the node port %s: change a firstPort" (get $ports $port) $pool.name $port) }}
{{- end }}
{{- $_ := set $ports $port $pool.name }}
{{- end }}
{{- end }}
{{- end }}
{{- toJson $pools }}
{{- end }}
