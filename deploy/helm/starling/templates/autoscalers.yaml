{{- $kind := include "starling.autoscaler" . }}
{{- $values := .Values.autoscaler }}
{{- range $pool := include "starling.pools" . | fromJsonArray }}
{{- with $pool.policy }}
{{- $series := merge (dict "pool" .name) ($values.metricLabels | default dict) }}
{{- /* The nodes have waited for their quiet time already. One pod drains at a time; 1800 s is the limit of Kubernetes. */}}
{{- $down := dict "stabilizationWindowSeconds" 60 "policies" (list (dict "type" "Pods" "value" 1 "periodSeconds" (min 1800 (add $pool.drainSeconds 30)))) }}
{{- $up := dict "stabilizationWindowSeconds" 0 "policies" (list (dict "type" "Pods" "value" (int .max) "periodSeconds" 15)) }}
{{- /* With the default tolerance of 10 %, ten pods stay ten when nine or eleven are wanted. */}}
{{- if semverCompare ">=1.35.0-0" $.Capabilities.KubeVersion.Version | and (eq $kind "hpa") }}
{{- $_ := set $down "tolerance" "0" }}
{{- $_ := set $up "tolerance" "0" }}
{{- end }}
{{- $behavior := mergeOverwrite (dict "scaleDown" $down "scaleUp" $up) ($values.behavior | default dict) }}
---
{{- if eq $kind "hpa" }}
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ $pool.name }}
  labels: {{- include "starling.labels" $ | nindent 4 }}
spec:
  scaleTargetRef:
    apiVersion: apps/v1
    kind: StatefulSet
    name: {{ $pool.name }}
  minReplicas: {{ int .min }}
  maxReplicas: {{ int .max }}
  metrics:
    - type: External
      external:
        metric:
          name: starling_nodes_wanted
          selector:
            matchLabels:
              {{- range $label, $value := $series }}
              {{ $label }}: {{ quote $value }}
              {{- end }}
        # One pod for each wanted node.
        target:
          type: AverageValue
          averageValue: "1"
  behavior: {{- toYaml $behavior | nindent 4 }}
{{- else }}
{{- $keda := $values.keda | default dict }}
{{- $matchers := list }}
{{- range $label, $value := merge $series (dict "namespace" $.Release.Namespace) }}
{{- $matchers = append $matchers (printf "%s=%s" $label (quote $value)) }}
{{- end }}
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: {{ $pool.name }}
  labels: {{- include "starling.labels" $ | nindent 4 }}
spec:
  scaleTargetRef:
    apiVersion: apps/v1
    kind: StatefulSet
    name: {{ $pool.name }}
  minReplicaCount: {{ int .min }}
  maxReplicaCount: {{ int .max }}
  advanced:
    horizontalPodAutoscalerConfig:
      behavior: {{- toYaml $behavior | nindent 8 }}
  triggers:
    - type: prometheus
      metricType: AverageValue
      metadata:
        serverAddress: {{ required "KEDA needs the URL of Prometheus in autoscaler.keda.prometheus" $keda.prometheus | quote }}
        {{- if not (regexMatch "^https?://" $keda.prometheus) }}{{ fail "autoscaler.keda.prometheus must start with http:// or https://" }}{{ end }}
        # Every node reports the size of every pool.
        query: {{ join "," $matchers | printf "max(starling_nodes_wanted{%s})" | quote }}
        threshold: "1"
        # Otherwise a missing metric counts as zero, and the pool shrinks.
        ignoreNullValues: "false"
        {{- with $keda.authModes }}
        authModes: {{ quote . }}
        {{- end }}
      {{- with $keda.authenticationRef }}
      authenticationRef: {{- toYaml . | nindent 8 }}
      {{- end }}
{{- end }}
{{- end }}
{{- end }}
