{{- $name := include "starling.name" . }}
{{- /* Helm reads numbers in files as floats, and would write 20261226 as 2.0261226e+07. */}}
{{- $tag := .Values.image.tag | default .Chart.AppVersion }}
{{- if and (kindIs "float64" $tag) (eq (floor $tag) $tag) }}{{ $tag = int64 $tag }}{{ end }}
{{- range $pool := include "starling.pools" . | fromJsonArray }}
{{- /*
An autoscaler owns `replicas`. But Kubernetes resets it to 1 when an upgrade drops it, so a StatefulSet that ever had a fixed size keeps
the field, with its current value. The annotation marks the others.
*/}}
{{- $replicas := $pool.replicas }}
{{- if $pool.policy }}
{{- $existing := lookup "apps/v1" "StatefulSet" $.Release.Namespace $pool.name }}
{{- $wasFixed := and $existing (not (dig "metadata" "annotations" "starling/replicas" "" $existing)) }}
{{- $replicas = ternary (dig "spec" "replicas" nil $existing) nil (not (empty $wasFixed)) }}
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $pool.name }}
  labels: {{- include "starling.labels" $ | nindent 4 }}
  {{- if and $pool.policy (kindIs "invalid" $replicas) }}
  annotations:
    starling/replicas: autoscaler
  {{- end }}
spec:
  {{- if not (kindIs "invalid" $replicas) }}
  replicas: {{ $replicas }}
  {{- end }}
  serviceName: {{ $name }}-nodes
  podManagementPolicy: {{ include "starling.podManagementPolicy" (list $ $pool.name) }}
  {{- with $pool.storage.whenScaled }}
  {{- if not (has . (list "Retain" "Delete")) }}{{ fail (printf "storage.whenScaled is %q, but must be Retain, Delete or empty" (toString .)) }}{{ end }}
  persistentVolumeClaimRetentionPolicy:
    whenScaled: {{ . }}
  {{- end }}
  # The cluster balances its rooms and stores their replicas again before the next pod restarts.
  minReadySeconds: 10
  selector:
    matchLabels: {{- toYaml $pool.selector | nindent 6 }}
  template:
    metadata:
      labels: {{- include "starling.labels" $ | fromYaml | merge (dict) $pool.selector | toYaml | nindent 8 }}
      annotations:
        # Pods restart after a change of their configuration.
        checksum/config: {{ include "starling.config" $ | sha256sum }}
        {{- with $pool.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      terminationGracePeriodSeconds: {{ add $pool.drainSeconds 30 }}
      {{- if $.Values.media.hostNetwork }}
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      {{- end }}
      {{- with include "starling.serviceAccountName" $ }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      {{- with $.Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ if kindIs "map" . }}{{ .name }}{{ else }}{{ quote . }}{{ end }}
        {{- end }}
      {{- end }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 7880
        runAsGroup: 7880
        fsGroup: 7880
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- toYaml $pool.selector | nindent 14 }}
      # Not a second spread constraint: the scheduler would ignore both on machines without the label of a zone.
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels: {{- toYaml $pool.selector | nindent 20 }}
      containers:
        - name: starling
          image: "{{ $.Values.image.repository }}:{{ $tag }}"
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          {{- if $pool.hasNodePorts }}
          # Clients reach the node port of the pod's number, and the node has to listen on the port that it announces.
          command:
            - /bin/sh
            - -c
            - port=$(({{ int $pool.firstPort }} + ${POD_NAME##*-})); exec starling "$@" --udp-port $port --set rtc.tcp_port=$port
            - starling
          {{- end }}
          args:
            - --config=/etc/starling/node.yaml
            - --key-file=/run/secrets/starling/api.keys
            - --cluster-key-file=/run/secrets/starling/cluster.key
            - --seed={{ $name }}-nodes.{{ $.Release.Namespace }}.svc:{{ $.Values.ports.cluster }}
            - --cluster-port={{ $.Values.ports.cluster }}
            - --port={{ $.Values.ports.http }}
            - --node-id=$(POD_NAME)
            - --data-dir=/var/lib/starling
            - --set=cluster.drain_deadline={{ int $pool.drainSeconds }}s
            {{- with $pool.flags }}{{ toYaml . | nindent 12 }}{{ end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            {{- $hasZone := ($.Values.config | default dict).zone }}
            {{- range $pool.env }}{{ if eq .name "STARLING_ZONE" }}{{ $hasZone = true }}{{ end }}{{ end }}
            {{- if not $hasZone }}
            # Kubernetes 1.35 and later copy this label from the machine to the pod. Without it, the node has no zone.
            - name: STARLING_ZONE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            {{- end }}
            {{- with $pool.env }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - name: http
              containerPort: {{ $.Values.ports.http }}
            - name: gossip
              containerPort: {{ $.Values.ports.cluster }}
              protocol: UDP
            - name: links
              containerPort: {{ $.Values.ports.cluster }}
            {{- with include "starling.metricsPort" $ }}
            - name: metrics
              containerPort: {{ . }}
            {{- end }}
            {{- $telephone := ($.Values.config | default dict).telephone | default dict }}
            {{- with $telephone.port }}
            - {name: sip, containerPort: {{ int . }}, protocol: UDP}
            - {name: sip-tcp, containerPort: {{ int . }}}
            {{- end }}
            {{- with $telephone.tls_port }}
            - {name: sip-tls, containerPort: {{ int . }}}
            {{- end }}
          livenessProbe:
            httpGet:
              path: /live
              port: http
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /ready
              port: http
            # In place of minReadySeconds, which older versions of Kubernetes, such as 1.30, ignore with the policy Parallel.
            initialDelaySeconds: 10
            periodSeconds: 2
            timeoutSeconds: 2
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          {{- with $pool.resources }}
          resources: {{- toYaml . | nindent 12 }}
          {{- end }}
          volumeMounts:
            - name: data
              mountPath: /var/lib/starling
            - name: configuration
              mountPath: /etc/starling
            - name: keys
              mountPath: /run/secrets/starling
            - name: temporary
              mountPath: /tmp
      volumes:
        - name: configuration
          configMap:
            name: {{ $name }}
        - name: keys
          secret:
            secretName: {{ $.Values.secret }}
            # Nodes refuse key files that other users can read.
            defaultMode: 0440
        - name: temporary
          emptyDir: {}
      {{- with $pool.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $pool.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $pool.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ $pool.storage.size }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $pool.name }}
  labels: {{- include "starling.labels" $ | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- toYaml $pool.selector | nindent 6 }}
{{- end }}
