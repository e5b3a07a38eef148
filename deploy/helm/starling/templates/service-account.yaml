{{- $account := .Values.serviceAccount | default dict }}
{{- if $account.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "starling.serviceAccountName" . | quote }}
  labels: {{- include "starling.labels" . | nindent 4 }}
  {{- with $account.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
# Nodes do not use the Kubernetes API. Workload identity mounts a token of its own.
automountServiceAccountToken: false
{{- end }}
