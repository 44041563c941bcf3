{{- $prometheus := .Values.prometheus }}
{{- $release := printf "%s/%s" .Release.Namespace .Release.Name }}
{{- if and $prometheus.serviceMonitor .Values.nodes.enabled }}
{{- $id := list . "node" }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "eggsfs.metadata" $id | nindent 2 }}
    {{- with $prometheus.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels:
      {{- include "eggsfs.selector" $id | nindent 6 }}
  endpoints:
    - port: http
      relabelings:
        # The rules take each job for a cluster, and expect its name to start with "eggs".
        - {action: replace, targetLabel: job, replacement: eggsfs/{{ $release }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- end }}
{{- if and $prometheus.serviceMonitor .Values.gateway.enabled }}
{{- $id := list . "s3-metrics" }}
---
# The gateway's own Service may be a load balancer, which should not publish the metrics.
apiVersion: v1
kind: Service
metadata:
  {{- include "eggsfs.metadata" $id | nindent 2 }}
spec:
  clusterIP: None
  selector:
    {{- include "eggsfs.selector" (list . "gateway") | nindent 4 }}
  ports:
    - {name: http, port: {{ .Values.gateway.httpPort }}}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "eggsfs.metadata" $id | nindent 2 }}
    {{- with $prometheus.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels:
      {{- include "eggsfs.selector" $id | nindent 6 }}
  endpoints:
    - port: http
      relabelings:
        # Not "eggs…": the rules would report a cluster without a majority when the gateways are down.
        - {action: replace, targetLabel: job, replacement: s3/{{ $release }}}
{{- end }}
{{- if $prometheus.rules }}
{{- /* `make golden` writes the file, and the same one in packaging/prometheus. */}}
{{- $rules := .Files.Get "files/eggsfs.rules.yml" }}
{{- with $prometheus.runbookPrefix }}
{{- $rules = replace "docs/runbook/" (print (trimSuffix "/" .) "/docs/runbook/") $rules }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "eggsfs.metadata" (list . "rules") | nindent 2 }}
    {{- with $prometheus.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  {{- $rules | nindent 2 }}
{{- end }}
