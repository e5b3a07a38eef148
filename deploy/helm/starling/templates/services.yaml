{{- $name := include "starling.name" . }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- include "starling.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "starling.selector" . | nindent 4 }}
  ports:
    - name: http
      port: {{ .Values.ports.http }}
      targetPort: http
---
# Addresses of the pods of the first StatefulSet, by which all nodes find each other.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-nodes
  labels: {{- include "starling.labels" . | nindent 4 }}
spec:
  clusterIP: None
  # A node is ready only after it has found the others.
  publishNotReadyAddresses: true
  selector: {{- include "starling.selector" . | nindent 4 }}
  ports:
    - name: gossip
      port: {{ .Values.ports.cluster }}
      protocol: UDP
    - name: links
      port: {{ .Values.ports.cluster }}
{{- range $pool := include "starling.pools" . | fromJsonArray }}
{{- range $number := until (include "starling.mediaServices" (list $ $pool) | atoi) }}
{{- $port := add $pool.firstPort $number }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $pool.name }}-media-{{ $number }}
  labels: {{- include "starling.labels" $ | nindent 4 }}
spec:
  type: NodePort
  # Media arrive at the machine of their pod, with the address of the client.
  externalTrafficPolicy: Local
  # Media continue while a pod drains.
  publishNotReadyAddresses: true
  selector:
    {{- toYaml $pool.selector | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $pool.name }}-{{ $number }}
  ports:
    - name: udp
      port: {{ $port }}
      nodePort: {{ $port }}
      protocol: UDP
    - name: tcp
      port: {{ $port }}
      nodePort: {{ $port }}
{{- end }}
{{- end }}
