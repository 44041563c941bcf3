{{/*
`helm upgrade --reuse-values` keeps the defaults of the installed chart, so the values that release 0.3 lacks have
their defaults here too.
*/}}

{{/* Not empty if a new pod, or one with a failed disk, is unready until the cluster is redundant. */}}
{{- define "eggsfs.probesCluster" -}}
{{ if eq (.Values.nodes.readiness | default "cluster") "cluster" }}true{{ end }}
{{- end }}

{{/* The name of the PriorityClass that the chart creates, if it does. Such a class has no namespace. */}}
{{- define "eggsfs.ownPriorityClass" -}}
{{- if and (not .Values.nodes.priorityClassName) (dig "createPriorityClass" true .Values.nodes) -}}
{{ include "eggsfs.name" . }}-node.{{ .Release.Namespace }}
{{- end -}}
{{- end }}

{{/*
The StatefulSet's selector, which Kubernetes copies to the claims. Argo CD would take claims with the label
app.kubernetes.io/instance for its own, and delete them.
*/}}
{{- define "eggsfs.nodeSelector" -}}
eggsfs/node-of: {{ quote .Release.Name }}
{{- end }}

{{/*
Not empty if the StatefulSet needs the selector and the claim templates of release 0.3. They are immutable, and a new
StatefulSet must select the pods that a deleted one has left.
*/}}
{{- define "eggsfs.keepsOldSelector" -}}
{{- $name := print (include "eggsfs.name" .) "-node" }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
  {{- dig "spec" "selector" "matchLabels" "app.kubernetes.io/instance" "" . }}
{{- else }}
  {{- range until (int .Values.nodes.replicas) }}
    {{- with lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name .) }}
      {{- if not (dig "metadata" "labels" "eggsfs/node-of" "" .) }}true{{ end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{/* A node's claims, as NAME=CLASS:SIZE,… */}}
{{- define "eggsfs.claims" -}}
data={{ .Values.nodes.data.storageClass }}:{{ .Values.nodes.data.size }}
{{- range .Values.nodes.disks }},disk-{{ .name }}={{ .storageClass | default "" }}:{{ .size }}{{ end }}
{{- end }}

{{/* Takes a name, whether to protect the claim from Argo CD, and values with storageClass and size. */}}
{{- define "eggsfs.claimTemplate" -}}
- metadata:
    name: {{ first . }}
    {{- if index . 1 }}
    annotations:
      argocd.argoproj.io/sync-options: Prune=false,Delete=false
      helm.sh/resource-policy: keep
    {{- end }}
  spec:
    accessModes: [ReadWriteOnce]
    {{- with (last .).storageClass }}
    storageClassName: {{ quote . }}
    {{- end }}
    resources:
      requests:
        storage: {{ (last .).size }}
{{- end }}

{{/* The pod template of the nodes. */}}
{{- define "eggsfs.nodePod" -}}
{{- $nodes := deepCopy .Values.nodes }}
{{- $_ := set $nodes "podLabels" (merge (include "eggsfs.nodeSelector" . | fromYaml) ($nodes.podLabels | default dict)) }}
{{- $_ := set $nodes "priorityClassName" ($nodes.priorityClassName | default (include "eggsfs.ownPriorityClass" .)) }}
{{- $id := list . "node" }}
{{- $name := print (include "eggsfs.name" .) "-node" }}
{{- $loopback := and $nodes.hostNetwork (not $nodes.http.expose) }}
{{- $httpHost := ternary "127.0.0.1" "[$(POD_IP)]" $loopback -}}
metadata:
  {{- include "eggsfs.podMetadata" (append $id $nodes) | nindent 2 }}
spec:
  {{- include "eggsfs.podSpec" (list . $nodes $nodes.hostNetwork) | nindent 2 }}
  {{- include "eggsfs.unprivilegedPod" . | nindent 2 }}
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
  affinity: {{- toYaml . | nindent 4 }}
  {{- end }}
  containers:
    - name: node
      {{- include "eggsfs.image" . | nindent 6 }}
      {{- include "eggsfs.unprivilegedContainer" . | nindent 6 }}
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
        {{- range list "limits" "requests" }}
        {{- if dig "resources" . "memory" "" $nodes }}
        - name: EGGS_MEMORY_TARGET
          valueFrom: {resourceFieldRef: {resource: {{ . }}.memory, divisor: "1"}}
        {{- break }}
        {{- end }}
        {{- end }}
        {{- with $nodes.extraEnv }}{{ toYaml . | nindent 8 }}{{ end }}
      ports: # with hostNetwork, the scheduler avoids hosts on which another pod has them
        - {name: eggsfs, containerPort: {{ $nodes.port }}}
        - {name: gossip, containerPort: {{ $nodes.port }}, protocol: UDP}
        - {name: http, containerPort: {{ $nodes.http.port }}}
      {{- $host := ternary ", host: 127.0.0.1" "" $loopback }}
      livenessProbe:
        httpGet: {path: /healthz, port: http{{ $host }}}
        timeoutSeconds: 10
        failureThreshold: 6
      # Only evictions and rolling updates depend on the next probes: clients reach unready pods too.
      {{- if include "eggsfs.probesCluster" . }}
      startupProbe: # a new pod stays unready until the cluster could spare a node again
        httpGet: {path: "/readyz?redundant", port: http{{ $host }}}
        periodSeconds: 5
        timeoutSeconds: 10
        failureThreshold: 100000000 # a rebuild may take days
      {{- end }}
      readinessProbe:
        httpGet: {path: "/readyz{{ if include "eggsfs.probesCluster" . }}?disks{{ end }}", port: http{{ $host }}}
        periodSeconds: 5
        timeoutSeconds: 10
      resources: {{- toYaml $nodes.resources | nindent 8 }}
      volumeMounts:
        - {name: data, mountPath: /data}
        {{- range $nodes.disks }}
        - {name: disk-{{ .name }}, mountPath: /disks/{{ .name }}}
        {{- end }}
        - {name: key, mountPath: /etc/eggsfs/secret, readOnly: true}
        - {name: tmp, mountPath: /tmp}
        {{- with $nodes.extraVolumeMounts }}{{ toYaml . | nindent 8 }}{{ end }}
  volumes:
    {{- include "eggsfs.keyVolume" .Values.cluster.keySecret | nindent 4 }}
    - {name: tmp, emptyDir: {}}
    {{- with $nodes.extraVolumes }}{{ toYaml . | nindent 4 }}{{ end }}
{{- end }}
