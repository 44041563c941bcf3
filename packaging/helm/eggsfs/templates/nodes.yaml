{{- if .Values.nodes.enabled }}
{{- $nodes := .Values.nodes }}
{{- $id := list . "node" }}
{{- $name := print (include "eggsfs.name" .) "-node" }}
{{- $loopback := and $nodes.hostNetwork (not $nodes.http.expose) }}
{{- $httpHost := ternary "127.0.0.1" "[$(POD_IP)]" $loopback }}
# These settings matter only when a node starts. They are not in the pod template, so that a change restarts no node.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "eggsfs.metadata" $id | nindent 2 }}
data:
  EGGS_JOIN: {{ include "eggsfs.seeds" (list . $nodes.replicas) | quote }}
  EGGS_CREATE_CLUSTER: {{ quote $nodes.createCluster }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "eggsfs.metadata" $id | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # no node is ready before it has found a majority
  selector:
    {{- include "eggsfs.selector" $id | nindent 4 }}
  ports:
    - {name: eggsfs, port: {{ $nodes.port }}}
    {{- if $nodes.http.expose }}
    - {name: http, port: {{ $nodes.http.port }}}
    {{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "eggsfs.metadata" $id | nindent 2 }}
  annotations:
    eggsfs/claims: {{ include "eggsfs.claims" . | quote }} # for check-upgrade.yaml
spec:
  replicas: {{ $nodes.replicas }}
  serviceName: {{ $name }}
  podManagementPolicy: Parallel # readiness needs a majority
  minReadySeconds: {{ $nodes.minReadySeconds }}
  updateStrategy:
    type: {{ $nodes.updateStrategy }}
  selector:
    matchLabels:
      {{- include "eggsfs.selector" $id | nindent 6 }}
  template:
    metadata:
      {{- include "eggsfs.podMetadata" (append $id $nodes) | nindent 6 }}
    spec:
      {{- include "eggsfs.podSpec" (list . $nodes $nodes.hostNetwork) | nindent 6 }}
      {{- include "eggsfs.unprivilegedPod" . | nindent 6 }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 30
      {{- $affinity := deepCopy ($nodes.affinity | default dict) }}
      {{- if $nodes.onePerHost }}
      {{- $required := "requiredDuringSchedulingIgnoredDuringExecution" }}
      {{- $peers := dict "matchLabels" (include "eggsfs.selector" $id | fromYaml) }}
      {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $peers }}
      {{- $anti := $affinity.podAntiAffinity | default dict }}
      {{- $_ := set $anti $required (append (get $anti $required | default list) $term) }}
      {{- $_ := set $affinity "podAntiAffinity" $anti }}
      {{- end }}
      {{- with $affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: node
          {{- include "eggsfs.image" . | nindent 10 }}
          {{- include "eggsfs.unprivilegedContainer" . | nindent 10 }}
          command: [eggsnode]
          args:
            - --data=/data
            - --key-from=/etc/eggsfs/secret/key
            - {{ printf "--listen=%s:%d" $nodes.address (int $nodes.port) | quote }}
            - {{ printf "--http=%s:%d" $httpHost (int $nodes.http.port) | quote }}
            {{- range $nodes.disks }}
            - --disk=/disks/{{ .name }}{{ with .class }},class={{ . }}{{ end }}
            {{- end }}
            {{- range $nodes.extraArgs }}
            - {{ quote . }}
            {{- end }}
          envFrom:
            - configMapRef: {name: {{ $name }}}
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            # The node's own copy of the key, which a rotation rewrites. `eggs` uses both variables.
            - {name: EGGS_KEY_FILE, value: /data/cluster.key}
            - {name: EGGS_CLUSTER, value: {{ printf "%s:%d" $nodes.address (int $nodes.port) | quote }}}
            {{- with $nodes.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports: # with hostNetwork, the scheduler avoids hosts on which another pod has them
            - {name: eggsfs, containerPort: {{ $nodes.port }}}
            - {name: gossip, containerPort: {{ $nodes.port }}, protocol: UDP}
            - {name: http, containerPort: {{ $nodes.http.port }}}
          {{- $host := ternary ", host: 127.0.0.1" "" $loopback }}
          livenessProbe:
            httpGet: {path: /healthz, port: http{{ $host }}}
            timeoutSeconds: 10
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: http{{ $host }}}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{- toYaml $nodes.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /data}
            {{- range $nodes.disks }}
            - {name: disk-{{ .name }}, mountPath: /disks/{{ .name }}}
            {{- end }}
            - {name: key, mountPath: /etc/eggsfs/secret, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            {{- with $nodes.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        {{- include "eggsfs.keyVolume" .Values.cluster.keySecret | nindent 8 }}
        - {name: tmp, emptyDir: {}}
        {{- with $nodes.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    {{- include "eggsfs.claimTemplate" (list "data" $nodes.data) | nindent 4 }}
    {{- range $nodes.disks }}
    {{- include "eggsfs.claimTemplate" (list (print "disk-" .name) .) | nindent 4 }}
    {{- end }}
{{- if $nodes.disruptionBudget }}
---
{{ include "eggsfs.disruptionBudget" $id }}
{{- end }}
{{- if not (or $nodes.hostNetwork $nodes.http.expose) }}
---
# Keeps other pods from the status page. The kubelet's probes are exempt.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "eggsfs.metadata" $id | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "eggsfs.selector" $id | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - {port: {{ $nodes.port }}, protocol: TCP}
        - {port: {{ $nodes.port }}, protocol: UDP}
{{- end }}
{{- end }}
