{{- define "starling.name" -}}
{{- if contains "starling" .Release.Name }}{{ .Release.Name }}{{ else }}{{ .Release.Name }}-starling{{ end }}
{{- end }}

{{- define "starling.selector" -}}
app.kubernetes.io/name: starling
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "starling.labels" -}}
{{ include "starling.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version }}
{{- end }}

{{/* The configuration file. The ingress controller has an address of the cluster's network, which the chart cannot look up. */}}
{{- define "starling.config" -}}
{{- $config := deepCopy (.Values.config | default dict) }}
{{- if and (.Values.ingress | default dict).host (not (hasKey $config "trusted_proxies")) }}
{{- $_ := set $config "trusted_proxies" (list "10.0.0.0/8" "100.64.0.0/10" "172.16.0.0/12" "192.168.0.0/16" "fc00::/7") }}
{{- end }}
{{- toYaml $config }}
{{- end }}

{{/* Kubernetes refuses to change the policy of a StatefulSet, so that an existing one keeps its own. Takes the chart and a name. */}}
{{- define "starling.podManagementPolicy" -}}
{{- $name := last . }}
{{- with first . }}
{{- $existing := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "podManagementPolicy" "" }}
{{- $policy := .Values.podManagementPolicy | default $existing | default "Parallel" }}
{{- if not (has $policy (list "Parallel" "OrderedReady")) }}
{{- fail (printf "podManagementPolicy is %q, but must be Parallel, OrderedReady or empty" (toString $policy)) }}
{{- end }}
{{- if and $existing (ne $policy $existing) }}
{{- fail (printf "podManagementPolicy cannot change from %s to %s. First run this, which leaves the pods running: kubectl delete statefulset %s --namespace %s --cascade=orphan" $existing $policy $name .Release.Namespace) }}
{{- end }}
{{- $policy }}
{{- end }}
{{- end }}

{{/* Empty for the default account of the namespace. After `--reuse-values`, values that an earlier chart lacked are missing. */}}
{{- define "starling.serviceAccountName" -}}
{{- $account := .Values.serviceAccount | default dict }}
{{- if and $account.annotations (not $account.create) }}
{{- fail "serviceAccount.annotations need serviceAccount.create=true; annotate an existing account yourself" }}
{{- end }}
{{- $account.name | default (ternary (include "starling.name" .) "" (not (empty $account.create))) }}
{{- end }}

{{/*
Number of media Services. Helm deletes a Service at once, while its pod drains for up to drainSeconds. So each existing pod keeps its
Service, until the first upgrade after the pod has ended. Takes the chart and a pool.
*/}}
{{- define "starling.mediaServices" -}}
{{- $release := (first .).Release }}
{{- $pool := last . }}
{{- $name := $pool.name }}
{{- $count := 0 }}
{{- if $pool.hasNodePorts }}
{{- $count = int $pool.most }}
{{- end }}
{{- $count = max $count (int $pool.minServices) }}
{{- if lookup "v1" "Service" $release.Namespace (printf "%s-media-0" $name) }}
{{- range (lookup "v1" "Pod" $release.Namespace "").items }}
{{- $number := trimPrefix (printf "%s-" $name) .metadata.name }}
{{- $isOwn := eq (dig "metadata" "labels" "app.kubernetes.io/instance" "" .) $release.Name }}
{{- if and $isOwn (regexMatch "^[0-9]+$" $number) (not .spec.hostNetwork) }}
{{- $count = max $count (add1 (atoi $number)) }}
{{- end }}
{{- end }}
{{- end }}
{{- $count }}
{{- end }}
