{{- if include "eggsfs.hasController" . }}
{{- $labels := include "eggsfs.labels" (list . "csi-controller") }}
{{- range .Values.driver.storageClasses }}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: {{ quote .name }}
  labels:
    {{- $labels | nindent 4 }}
  {{- if .default }}
  annotations:
    storageclass.kubernetes.io/is-default-class: "true"
  {{- end }}
provisioner: eggsfs.csi
allowVolumeExpansion: true
volumeBindingMode: Immediate
reclaimPolicy: {{ .reclaimPolicy | default "Delete" }}
parameters:
  {{- include "eggsfs.classParameters" (list $ .) | nindent 2 }}
{{- with .mountOptions }}
mountOptions: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}
{{- with .Values.driver.snapshots }}
{{- if and .enabled .className }}
---
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata:
  name: {{ quote .className }}
  labels:
    {{- $labels | nindent 4 }}
driver: eggsfs.csi
deletionPolicy: {{ .deletionPolicy }}
{{- end }}
{{- end }}
{{- end }}
