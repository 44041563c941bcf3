{{- /*
Compares the values with the objects that exist, and rejects a change that would be harmful or would fail halfway.
`helm template` finds no objects, and so skips the comparisons.
*/}}
{{- $name := include "eggsfs.name" . }}
{{- $namespace := .Release.Namespace }}

{{- if .Values.nodes.enabled }}
  {{- with lookup "apps/v1" "StatefulSet" $namespace (print $name "-node") }}
    {{- $old := dig "metadata" "annotations" "eggsfs/claims" "" . }}
    {{- $new := include "eggsfs.claims" $ }}
    {{- if and $old (ne $old $new) }}
      {{- fail (printf (print "nodes.data and nodes.disks can't change from %s to %s while the StatefulSet exists: "
        "see Disks in docs/guide/kubernetes.md") $old $new) }}
    {{- end }}
    {{- if gt (sub .spec.replicas $.Values.nodes.replicas) 1 }}
      {{- fail (printf (print "nodes.replicas can't drop from %d to %d: "
        "drain and remove the last node, and lower it by one") (int .spec.replicas) (int $.Values.nodes.replicas)) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- if .Values.driver.enabled }}
  {{- with lookup "storage.k8s.io/v1" "CSIDriver" "" "eggsfs.csi" }}
    {{- $annotations := .metadata.annotations | default dict }}
    {{- $release := get $annotations "meta.helm.sh/release-name" }}
    {{- $owner := printf "%s/%s" (get $annotations "meta.helm.sh/release-namespace") $release }}
    {{- if and $release (ne $owner (printf "%s/%s" $namespace $.Release.Name)) }}
      {{- fail (printf "the release %s has the driver, and there can be only one: set driver.enabled=false" $owner) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- if include "eggsfs.hasController" . }}
  {{- with lookup "apps/v1" "Deployment" $namespace (print $name "-csi-controller") }}
    {{- $old := dig "metadata" "annotations" "eggsfs/dir" "" . }}
    {{- if and $old (ne $old $.Values.driver.controller.dir) }}
      {{- fail (printf (print "driver.controller.dir can't change from %s: the controller would lose its volumes. "
        "If it has none, or you have moved the directory, delete the Deployment %s first") $old .metadata.name) }}
    {{- end }}
  {{- end }}
  {{- range $class := .Values.driver.storageClasses }}
    {{- with lookup "storage.k8s.io/v1" "StorageClass" "" $class.name }}
      {{- $parameters := include "eggsfs.classParameters" (list $ $class) | fromYaml }}
      {{- $new := list $parameters ($class.reclaimPolicy | default "Delete") }}
      {{- if ne .provisioner "eggsfs.csi" }}
        {{- fail (printf "the StorageClass %s belongs to %s: choose another name" $class.name .provisioner) }}
      {{- else if not (deepEqual $new (list .parameters .reclaimPolicy)) }}
        {{- fail (printf (print "the parameters and the reclaimPolicy of a StorageClass are immutable: "
          "run `kubectl delete storageclass %s` first. Existing volumes keep their settings") $class.name) }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
