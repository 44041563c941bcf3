{{- if .Values.driver.enabled }}
{{- $driver := .Values.driver }}
{{- $plugins := print $driver.kubeletDir "/plugins" }}
{{- $state := print $plugins "/eggsfs.csi" }}
{{- $socket := print $state "/csi.sock" }}
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: eggsfs.csi
  labels:
    {{- include "eggsfs.labels" (list . "csi-node") | nindent 4 }}
spec:
  attachRequired: false
  fsGroupPolicy: None
  requiresRepublish: true # replaces crashed mount daemons, and delivers renewed keys
  volumeLifecycleModes: [Persistent]
---
{{- $id := list . "csi-node" }}
apiVersion: apps/v1
kind: DaemonSet
metadata:
  {{- include "eggsfs.metadata" $id | nindent 2 }}
spec:
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {maxUnavailable: 10%}
  selector:
    matchLabels:
      {{- include "eggsfs.selector" $id | nindent 6 }}
  template:
    metadata:
      {{- include "eggsfs.podMetadata" (append $id $driver) | nindent 6 }}
    spec:
      {{- include "eggsfs.podSpec" (list . $driver true) | nindent 6 }}
      hostPID: true # after a crash it must see which containers have a volume read-only
      automountServiceAccountToken: false
      containers:
        - name: node
          {{- include "eggsfs.image" . | nindent 10 }}
          securityContext: {privileged: true, runAsUser: 0}
          command: [eggscsi, node]
          args:
            - --node-id=$(HOST_NAME)
            - {{ print "--cluster=" (include "eggsfs.addresses" .) | quote }}
            - --state-dir={{ $state }}
            - --registration-dir={{ $driver.kubeletDir }}/plugins_registry
          env:
            - name: HOST_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
          livenessProbe:
            exec: {command: [eggscsi, probe, --live, {{ $socket }}]}
            periodSeconds: 30
            timeoutSeconds: 10
          readinessProbe:
            exec: {command: [eggscsi, probe, {{ $socket }}]}
            timeoutSeconds: 10
          resources: {{- toYaml $driver.node.resources | nindent 12 }}
          volumeMounts:
            - {name: plugins, mountPath: {{ $plugins }}, mountPropagation: Bidirectional}
            - {name: pods, mountPath: {{ $driver.kubeletDir }}/pods, mountPropagation: Bidirectional}
            - {name: registry, mountPath: {{ $driver.kubeletDir }}/plugins_registry}
      volumes: # none is created, so that a wrong kubeletDir is an error
        - {name: plugins, hostPath: {path: {{ $plugins }}, type: Directory}}
        - {name: pods, hostPath: {path: {{ $driver.kubeletDir }}/pods, type: Directory}}
        - {name: registry, hostPath: {path: {{ $driver.kubeletDir }}/plugins_registry, type: Directory}}
---
{{- $id = list . "csi-mounter" }}
# Restarting a mounter ends all mounts of its host. It therefore has no liveness probe and no rolling update.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  {{- include "eggsfs.metadata" $id | nindent 2 }}
spec:
  updateStrategy:
    type: OnDelete
  selector:
    matchLabels:
      {{- include "eggsfs.selector" $id | nindent 6 }}
  template:
    metadata:
      {{- include "eggsfs.podMetadata" (append $id $driver) | nindent 6 }}
    spec:
      {{- include "eggsfs.podSpec" (list . $driver true) | nindent 6 }}
      hostPID: true # a mount daemon must see that a writer was killed
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 900 # a daemon saves its files for as long as their uploads make progress
      containers:
        - name: mounter
          {{- include "eggsfs.taggedImage" (list . ($driver.mounter.imageTag | default .Values.image.tag)) | nindent 10 }}
          securityContext: {privileged: true, runAsUser: 0}
          command: [eggscsi, mounter]
          args:
            - --state-dir={{ $state }}
            - --key-dir=/run/eggscsi
            - {{ print "--cache-max=" $driver.mounter.cacheMax | quote }}
            {{- if $driver.mounter.cacheDir }}
            - --cache-dir=/var/cache/eggscsi
            {{- end }}
          {{- with $driver.mounter.extraEnv }}
          env: {{- toYaml . | nindent 12 }}
          {{- end }}
          resources: {{- toYaml $driver.mounter.resources | nindent 12 }}
          volumeMounts:
            - {name: plugins, mountPath: {{ $plugins }}, mountPropagation: Bidirectional}
            - {name: keys, mountPath: /run/eggscsi}
            - {name: fuse, mountPath: /dev/fuse}
            {{- if $driver.mounter.cacheDir }}
            - {name: cache, mountPath: /var/cache/eggscsi}
            {{- end }}
      volumes:
        - {name: plugins, hostPath: {path: {{ $plugins }}, type: Directory}}
        - {name: keys, emptyDir: {medium: Memory}}
        - {name: fuse, hostPath: {path: /dev/fuse, type: CharDevice}}
        {{- with $driver.mounter.cacheDir }}
        - {name: cache, hostPath: {path: {{ . }}, type: DirectoryOrCreate}}
        {{- end }}
{{- end }}
