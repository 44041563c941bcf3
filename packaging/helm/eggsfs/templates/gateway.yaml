{{- if .Values.gateway.enabled }}
{{- $gateway := .Values.gateway }}
{{- $id := list . "gateway" }}
apiVersion: v1
kind: Service
metadata:
  {{- include "eggsfs.metadata" $id | nindent 2 }}
  {{- with $gateway.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $gateway.service.type }}
  selector:
    {{- include "eggsfs.selector" $id | nindent 4 }}
  ports:
    - {name: s3, port: {{ $gateway.port }}, targetPort: s3}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "eggsfs.metadata" $id | nindent 2 }}
spec:
  replicas: {{ $gateway.replicas }}
  {{- if $gateway.hostNetwork }}
  strategy: # an additional pod may find no host on which the ports are free
    rollingUpdate: {maxSurge: 0, maxUnavailable: 1}
  {{- end }}
  selector:
    matchLabels:
      {{- include "eggsfs.selector" $id | nindent 6 }}
  template:
    metadata:
      {{- include "eggsfs.podMetadata" (append $id $gateway) | nindent 6 }}
    spec:
      {{- include "eggsfs.podSpec" (list . $gateway $gateway.hostNetwork) | nindent 6 }}
      {{- include "eggsfs.unprivilegedPod" . | nindent 6 }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 60
      {{- with $gateway.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              {{- include "eggsfs.selector" $id | nindent 14 }}
      containers:
        - name: gateway
          {{- include "eggsfs.image" . | nindent 10 }}
          {{- include "eggsfs.unprivilegedContainer" . | nindent 10 }}
          command: [eggss3]
          args:
            - --listen=0.0.0.0:{{ $gateway.port }}
            - --http=0.0.0.0:{{ $gateway.httpPort }}
            {{- if $gateway.tlsSecret }}
            - --tls-cert=/etc/eggsfs/tls/tls.crt
            - --tls-key=/etc/eggsfs/tls/tls.key
            {{- end }}
            {{- range $gateway.extraArgs }}
            - {{ quote . }}
            {{- end }}
          env: # variables, so that `eggss3 user` and `eggss3 bucket` need no flags
            - {name: EGGS_CLUSTER, value: {{ include "eggsfs.addresses" . | quote }}}
            - {name: EGGS_KEY_FILE, value: /etc/eggsfs/secret/key}
            - {name: EGGS_S3_DIR, value: {{ quote $gateway.dir }}}
            {{- with $gateway.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: s3, containerPort: {{ $gateway.port }}}
            - {name: http, containerPort: {{ $gateway.httpPort }}}
          startupProbe:
            httpGet: {path: /healthz, port: http}
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: {path: /healthz, port: http}
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{- toYaml $gateway.resources | nindent 12 }}
          volumeMounts:
            - {name: key, mountPath: /etc/eggsfs/secret, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            {{- if $gateway.tlsSecret }}
            - {name: tls, mountPath: /etc/eggsfs/tls, readOnly: true}
            {{- end }}
      volumes:
        {{- include "eggsfs.keyVolume" $gateway.keySecret | nindent 8 }}
        - {name: tmp, emptyDir: {}}
        {{- with $gateway.tlsSecret }}
        - name: tls
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
{{- if $gateway.disruptionBudget }}
---
{{ include "eggsfs.disruptionBudget" (append $id 1) }}
{{- end }}
{{- end }}
