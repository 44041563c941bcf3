{{/*
The prefix of all names. It starts with a letter, as a Service's name must, and leaves room for the longest suffix
within the 52 characters of a StatefulSet's name.
*/}}
{{- define "eggsfs.name" -}}
{{- $name := .Release.Name -}}
{{- if not (hasPrefix "eggsfs" $name) }}{{ $name = print "eggsfs-" $name }}{{ end -}}
{{- if or (gt (len $name) 40) (contains "." $name) -}}
{{- $name = printf "%s-%s" ($name | replace "." "-" | trunc 31) (sha256sum .Release.Name | trunc 8) -}}
{{- end -}}
{{- $name -}}
{{- end }}

{{/* The templates that take a list get the root context and a component. */}}
{{- define "eggsfs.selector" -}}
app.kubernetes.io/name: eggsfs
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{- define "eggsfs.labels" -}}
{{ include "eggsfs.selector" . }}
app.kubernetes.io/managed-by: {{ (first .).Release.Service }}
{{- end }}

{{- define "eggsfs.metadata" -}}
name: {{ include "eggsfs.name" (first .) }}-{{ last . }}
namespace: {{ (first .).Release.Namespace | quote }}
labels:
  {{- include "eggsfs.labels" . | nindent 2 }}
{{- end }}

{{/* A pod's metadata. Takes the root context, a component and its values. */}}
{{- define "eggsfs.podMetadata" -}}
labels:
  {{- include "eggsfs.selector" (initial .) | nindent 2 }}
  {{- with (last .).podLabels }}{{ toYaml . | nindent 2 }}{{ end }}
{{- with (last .).podAnnotations }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* The fields that all pods have. Takes the root context, a component's values and whether it has hostNetwork. */}}
{{- define "eggsfs.podSpec" -}}
{{- $values := (first .).Values }}{{ $own := index . 1 -}}
enableServiceLinks: false
{{- if last . }}
hostNetwork: true
dnsPolicy: ClusterFirstWithHostNet
{{- end }}
nodeSelector:
  {{- merge (dict) ($own.nodeSelector | default dict) (dict "kubernetes.io/os" "linux") | toYaml | nindent 2 }}
{{- with $own.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with $own.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with $values.hostAliases }}
hostAliases: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with $values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "eggsfs.image" -}}
{{ include "eggsfs.taggedImage" (list . .Values.image.tag) }}
{{- end }}

{{/* Takes the root context and a tag. */}}
{{- define "eggsfs.taggedImage" -}}
{{- with (first .).Values.image -}}
image: {{ printf "%s/%s:%s" .registry .repository (last $) | quote }}
imagePullPolicy: {{ .pullPolicy }}
{{- end }}
{{- end }}

{{/* Without OnRootMismatch, the kubelet would make a node's key file group-writable, and the node would reject it. */}}
{{- define "eggsfs.unprivilegedPod" -}}
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- define "eggsfs.unprivilegedContainer" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The volume `key`. Takes the name of a Secret. */}}
{{- define "eggsfs.keyVolume" -}}
- name: key
  secret:
    secretName: {{ quote . }}
    defaultMode: 0440
    items: [{key: key, path: key}]
{{- end }}

{{/* The addresses of the first nodes. Takes the root context and their number. */}}
{{- define "eggsfs.seeds" -}}
{{- $root := first . }}{{ $name := print (include "eggsfs.name" $root) "-node" -}}
{{- range until (int (last .)) -}}
{{ if . }},{{ end }}{{ $name }}-{{ . }}.{{ $name }}.{{ $root.Release.Namespace }}.svc:{{ $root.Values.nodes.port }}
{{- end -}}
{{- end }}

{{/*
The addresses that clients get: three nodes, so that scaling restarts no client. The Service's name would not do. It
also resolves to dead hosts, and a client's attempt to connect can time out at the first of them.
*/}}
{{- define "eggsfs.addresses" -}}
{{- if .Values.nodes.enabled -}}
{{ include "eggsfs.seeds" (list . (min 3 .Values.nodes.replicas)) }}
{{- else -}}
{{ join "," .Values.cluster.addresses }}
{{- end -}}
{{- end }}

{{/* Takes the root context, a component, and how many of its pods may be unavailable. */}}
{{- define "eggsfs.disruptionBudget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "eggsfs.metadata" (initial .) | nindent 2 }}
spec:
  maxUnavailable: {{ last . }}
  selector:
    matchLabels:
      {{- include "eggsfs.selector" (initial .) | nindent 6 }}
{{- end }}

{{/* Not empty if the release has a controller. */}}
{{- define "eggsfs.hasController" -}}
{{ if and .Values.driver.enabled .Values.driver.controller.enabled }}true{{ end }}
{{- end }}

{{/* The parameters of a StorageClass. Takes the root context and an entry of driver.storageClasses. */}}
{{- define "eggsfs.classParameters" -}}
csi.storage.k8s.io/node-publish-secret-name: ${pv.name}
csi.storage.k8s.io/node-publish-secret-namespace: {{ (first .).Release.Namespace | quote }}
{{- with (last .).parameters }}
{{ toYaml . }}
{{- end }}
{{- end }}
