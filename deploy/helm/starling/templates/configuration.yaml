apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "starling.name" . }}
  labels: {{- include "starling.labels" . | nindent 4 }}
data:
  node.yaml: {{ include "starling.config" . | quote }}
