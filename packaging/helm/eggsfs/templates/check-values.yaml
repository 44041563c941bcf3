{{- /* Rejects values that are missing or inconsistent. values.schema.json has checked each of them alone. */}}
{{- $nodes := .Values.nodes }}
{{- $gateway := .Values.gateway }}
{{- $driver := .Values.driver }}
{{- $controller := include "eggsfs.hasController" . }}
{{- $monitor := .Values.prometheus.serviceMonitor }}

{{- if not (or $nodes.enabled $gateway.enabled $driver.enabled) }}
  {{- fail "nodes.enabled, gateway.enabled and driver.enabled are all false: enable one of them" }}
{{- end }}
{{- if not .Values.image.registry }}
  {{- fail "image.registry is required: push the image of `make image` to a registry, and name that registry" }}
{{- end }}
{{- if not .Values.image.tag }}
  {{- fail "image.tag is required: use a new tag for each release" }}
{{- end }}
{{- if and $nodes.enabled .Values.cluster.addresses }}
  {{- fail "cluster.addresses names an external cluster: set nodes.enabled=false, or remove the addresses" }}
{{- end }}
{{- if not (or $nodes.enabled .Values.cluster.addresses) }}
  {{- fail "cluster.addresses is required when nodes.enabled is false" }}
{{- end }}

{{- $classes := list }}
{{- $defaults := list }}
{{- if $controller }}
  {{- if not $driver.sidecars.registry }}
    {{- fail "driver.sidecars.registry is required: name the registry of the Kubernetes project, or your mirror" }}
  {{- end }}
  {{- range $driver.storageClasses }}
    {{- if has .name $classes }}{{ fail (printf "driver.storageClasses has the name %s twice" .name) }}{{ end }}
    {{- $classes = append $classes .name }}
    {{- if .default }}{{ $defaults = append $defaults .name }}{{ end }}
  {{- end }}
  {{- if gt (len $defaults) 1 }}
    {{- fail (printf "driver.storageClasses has several defaults: %s" (join ", " $defaults)) }}
  {{- end }}
{{- else if $driver.snapshots.enabled }}
  {{- fail "driver.snapshots.enabled needs driver.enabled and driver.controller.enabled" }}
{{- end }}
{{- if dig "resources" "limits" "memory" "" $driver.mounter }}
  {{- fail "driver.mounter.resources.limits.memory is not allowed: exceeding it would end all mounts of a host" }}
{{- end }}

{{- $hostPorts := list }}
{{- if $nodes.enabled }}
  {{- $ports := list (int $nodes.port) (int $nodes.http.port) }}
  {{- if eq (first $ports) (last $ports) }}{{ fail "nodes.port and nodes.http.port must differ" }}{{ end }}
  {{- if $nodes.hostNetwork }}{{ $hostPorts = $ports }}{{ end }}
  {{- if and $nodes.hostNetwork (not $nodes.onePerHost) }}
    {{- fail "nodes.onePerHost=false needs nodes.hostNetwork=false: the nodes would share the ports of a host" }}
  {{- end }}
  {{- if and $monitor (not $nodes.http.expose) }}
    {{- fail "prometheus.serviceMonitor needs nodes.http.expose=true, which lets every pod read the status page" }}
  {{- end }}
  {{- $disks := list }}
  {{- range $nodes.disks }}
    {{- if has .name $disks }}{{ fail (printf "nodes.disks has the name %s twice" .name) }}{{ end }}
    {{- $disks = append $disks .name }}
  {{- end }}
  {{- range append ($nodes.disks | default list) $nodes.data }}
    {{- $class := .storageClass | default (join "" $defaults) }}
    {{- if has $class $classes }}
      {{- fail (printf "the nodes would store their data in their own class %s: set storageClass in %s" $class
        (empty .name | ternary "nodes.data" "nodes.disks")) }}
    {{- end }}
  {{- end }}
  {{- range $nodes.extraArgs }}
    {{- with regexFind `^--(data|listen|http|join|key-file|key-from|create-cluster)(=|$)` . }}
      {{- fail (printf "nodes.extraArgs has %s, which the chart sets" (trimSuffix "=" .)) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- if $gateway.enabled }}
  {{- if not $gateway.keySecret }}
    {{- fail "gateway.keySecret is required: store a key from `eggs key make --role client` in a Secret" }}
  {{- end }}
  {{- if eq $gateway.keySecret .Values.cluster.keySecret }}
    {{- fail "gateway.keySecret names the Secret of the cluster key: use a key from `eggs key make --role client`" }}
  {{- end }}
  {{- $ports := list (int $gateway.port) (int $gateway.httpPort) }}
  {{- if eq (first $ports) (last $ports) }}{{ fail "gateway.port and gateway.httpPort must differ" }}{{ end }}
  {{- range $ports }}
    {{- if and $gateway.hostNetwork (has . $hostPorts) }}
      {{- fail (printf "the gateway and the nodes both use the port %d of the host: change one of them" .) }}
    {{- end }}
  {{- end }}
  {{- range $gateway.extraArgs }}
    {{- with regexFind `^--(listen|http|cluster|key-file|dir|tls-cert|tls-key)(=|$)` . }}
      {{- fail (printf "gateway.extraArgs has %s, which the chart sets" (trimSuffix "=" .)) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- if and $monitor (not $nodes.enabled) (not $gateway.enabled) }}
  {{- fail "prometheus.serviceMonitor needs nodes.enabled or gateway.enabled: the driver has no metrics" }}
{{- end }}
