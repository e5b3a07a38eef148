{{- $service := .Values.rtmpService | default dict }}
{{- if $service.type }}
{{- $port := ((.Values.config | default dict).ingress | default dict).rtmp_port | int }}
{{- if not $port }}{{ fail "rtmpService.type needs config.ingress.rtmp_port, such as 1935" }}{{ end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "starling.name" . }}-rtmp
  labels: {{- include "starling.labels" . | nindent 4 }}
  {{- with $service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $service.type }}
  selector: {{- include "starling.selector" . | nindent 4 }}
  ports:
    - name: rtmp
      port: {{ $port }}
{{- end }}
