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
    {{- /* The pods of release 0.4 are all unready while one restarts, and have no admission policy yet. */}}
    {{- $specs := list .spec.template.spec }}
    {{- range $i := until (int .spec.replicas) }}
      {{- with lookup "v1" "Pod" $namespace (printf "%s-node-%d" $name $i) }}{{ $specs = append $specs .spec }}{{ end }}
    {{- end }}
    {{- $oldProbe := false }}
    {{- range $specs }}
      {{- $oldProbe = or $oldProbe (toJson (first .containers).readinessProbe | contains "?redundant") }}
    {{- end }}
    {{- if and $oldProbe (eq $.Values.nodes.updateStrategy "RollingUpdate") (ge (int .spec.replicas) 3) }}
      {{- $advice := "set nodes.updateStrategy=OnDelete once, and see Upgrade in docs/guide/kubernetes.md" }}
      {{- if semverCompare ">=1.37.0-0" $.Capabilities.KubeVersion.Version }}
        {{- fail (print "on this Kubernetes, a rolling update from release 0.4 would stop all nodes at once: " $advice) }}
      {{- else if lt (dig "status" "readyReplicas" 0 . | int) (int .spec.replicas) }}
        {{- fail (print "the upgrade would stop a node while not all nodes are ready: see `eggs status`. "
          "Roll a failed upgrade back, or " $advice) }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- with and .Values.nodes.standby (include "eggsfs.outdatedImage" .) }}
    {{- fail (printf "%s is the image of release 0.3, which ignores nodes.standby: set image.tag to a newer one" .) }}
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
