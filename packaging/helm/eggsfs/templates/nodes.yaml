{{- if .Values.nodes.enabled }}
{{- $nodes := .Values.nodes }}
{{- $id := list . "node" }}
{{- $name := print (include "eggsfs.name" .) "-node" }}
{{- $protected := not (include "eggsfs.keepsOldSelector" .) }}
# These settings matter only when a node starts. They are not in the pod template, so that a change restarts no node.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "eggsfs.metadata" $id | nindent 2 }}
data:
  EGGS_JOIN: {{ include "eggsfs.seeds" (list . $nodes.replicas) | quote }}
  EGGS_CREATE_CLUSTER: {{ quote $nodes.createCluster }}
  {{- if $nodes.standby }}
  EGGS_STANDBY: "true"
  {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "eggsfs.metadata" $id | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true # no node is ready before it has found a majority, or while one is missing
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
  annotations: # for check-upgrade.yaml
    eggsfs/claims: {{ include "eggsfs.claims" . | quote }}
spec:
  replicas: {{ $nodes.replicas }}
  serviceName: {{ $name }}
  podManagementPolicy: Parallel # readiness needs a majority
  minReadySeconds: {{ $nodes.minReadySeconds }}
  updateStrategy:
    type: {{ $nodes.updateStrategy }}
  selector:
    matchLabels:
      {{- $protected | ternary (include "eggsfs.nodeSelector" .) (include "eggsfs.selector" $id) | nindent 6 }}
  template:
    {{- include "eggsfs.nodePod" . | nindent 4 }}
  volumeClaimTemplates:
    {{- include "eggsfs.claimTemplate" (list "data" $protected $nodes.data) | nindent 4 }}
    {{- range $nodes.disks }}
    {{- include "eggsfs.claimTemplate" (list (print "disk-" .name) $protected .) | nindent 4 }}
    {{- end }}
{{- if $nodes.disruptionBudget }}
---
{{ include "eggsfs.disruptionBudget" (append $id (lt (int $nodes.replicas) 3 | ternary 0 1)) }}
{{- end }}
{{- with include "eggsfs.ownPriorityClass" . }}
---
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: {{ . }}
  labels:
    {{- include "eggsfs.labels" $id | nindent 4 }}
value: 1000000000 # the highest that Kubernetes allows: preemption would override the disruption budget
description: The nodes of an EggsFS cluster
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
