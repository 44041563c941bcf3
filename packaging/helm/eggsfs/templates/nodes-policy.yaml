{{- /* A policy has no namespace. A release without other such objects may lack the right to create one. */}}
{{- $mayCreate := or .Values.driver.enabled (include "eggsfs.ownPriorityClass" .) }}
{{- $served := semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version }}
{{- if and .Values.nodes.enabled (include "eggsfs.probesCluster" .) $mayCreate $served }}
{{- $set := print (include "eggsfs.name" .) "-node" }}
{{- $name := print $set "." .Release.Namespace }}
# A rolling update stops its first pod at once, whatever the state of the others.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels:
    {{- include "eggsfs.labels" (list . "node") | nindent 4 }}
spec:
  matchConstraints:
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ quote .Release.Namespace }}}
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets]
        resourceNames: [{{ $set }}]
  variables:
    - name: rolls
      expression: >-
        object.spec.updateStrategy.type != 'OnDelete' &&
        (object.spec.template != oldObject.spec.template || oldObject.spec.updateStrategy.type == 'OnDelete')
    - name: unavailable
      expression: oldObject.spec.replicas - oldObject.status.?availableReplicas.orValue(0)
    - name: stuck # at the first pod of an update, which the next one replaces first
      expression: >-
        oldObject.spec.updateStrategy.type != 'OnDelete' && oldObject.status.?updatedReplicas.orValue(0) == 1 &&
        variables.unavailable == 1
    - name: empty
      expression: oldObject.status.?replicas.orValue(0) == 0
  validations:
    - expression: "!variables.rolls || variables.unavailable <= 0 || variables.stuck || variables.empty"
      message: >-
        a rolling update would stop a node while not all nodes are ready: see `eggs status`.
        To go on, as after a failed installation, set nodes.updateStrategy=OnDelete and delete the pods yourself
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels:
    {{- include "eggsfs.labels" (list . "node") | nindent 4 }}
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
{{- end }}
