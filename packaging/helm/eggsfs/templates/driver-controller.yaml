{{- if include "eggsfs.hasController" . }}
{{- $driver := .Values.driver }}
{{- $controller := $driver.controller }}
{{- $id := list . "csi-controller" }}
{{- $sidecars := dict "resizer" (list "--handle-volume-inuse-error=false") }}
{{- if $driver.snapshots.enabled }}
{{- $_ := set $sidecars "provisioner" (list "--extra-create-metadata") }}
{{- $_ := set $sidecars "snapshotter" (list "--feature-gates=CSIVolumeGroupSnapshot=false") }}
{{- else }}
{{- $_ := set $sidecars "provisioner" (list "--extra-create-metadata" "--snapshot-orphan-sweep-interval=0") }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "eggsfs.metadata" $id | nindent 2 }}
  annotations:
    eggsfs/dir: {{ quote $controller.dir }} # for check-upgrade.yaml
spec:
  replicas: 1
  strategy:
    type: Recreate # there is no leader election
  selector:
    matchLabels:
      {{- include "eggsfs.selector" $id | nindent 6 }}
  template:
    metadata:
      {{- include "eggsfs.podMetadata" (append $id $controller) | nindent 6 }}
    spec:
      {{- include "eggsfs.podSpec" (list . $controller $controller.hostNetwork) | nindent 6 }}
      {{- include "eggsfs.unprivilegedPod" . | nindent 6 }}
      serviceAccountName: {{ include "eggsfs.name" . }}-csi-controller
      {{- with $controller.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      containers:
        - name: controller
          {{- include "eggsfs.image" . | nindent 10 }}
          {{- include "eggsfs.unprivilegedContainer" . | nindent 10 }}
          command: [eggscsi, controller]
          args:
            - --socket=/csi/csi.sock
            - --cluster=$(EGGS_CLUSTER)
            - --key-file=$(EGGS_KEY_FILE)
            - {{ print "--dir=" $controller.dir | quote }}
          env: # variables, so that `eggs` needs no flags
            - {name: EGGS_CLUSTER, value: {{ include "eggsfs.addresses" . | quote }}}
            - {name: EGGS_KEY_FILE, value: /etc/eggsfs/secret/key}
            {{- with $controller.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          livenessProbe:
            exec: {command: [eggscsi, probe, --live, /csi/csi.sock]}
            periodSeconds: 30
            timeoutSeconds: 10
          readinessProbe:
            exec: {command: [eggscsi, probe, /csi/csi.sock]}
            timeoutSeconds: 10
          resources: {{- toYaml $controller.resources | nindent 12 }}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: key, mountPath: /etc/eggsfs/secret, readOnly: true}
            - {name: tmp, mountPath: /tmp} # for large clones
        {{- range $name, $args := $sidecars }}
        {{- $own := get $driver.sidecars $name }}
        - name: {{ $name }}
          image: {{ printf "%s/%s:%s" $driver.sidecars.registry $own.repository $own.tag | quote }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          {{- include "eggsfs.unprivilegedContainer" $ | nindent 10 }}
          args:
            - --csi-address=/csi/csi.sock
            - --timeout=60s
            - --retry-interval-max=30s # only a retry notices that a long copy or deletion has finished
            {{- range concat $args ($own.extraArgs | default list) }}
            - {{ quote . }}
            {{- end }}
          {{- with $controller.extraEnv }}
          env: {{- toYaml . | nindent 12 }}
          {{- end }}
          resources: {{- toYaml $own.resources | nindent 12 }}
          volumeMounts:
            - {name: socket, mountPath: /csi}
        {{- end }}
      volumes:
        - {name: socket, emptyDir: {}}
        - {name: tmp, emptyDir: {}}
        {{- include "eggsfs.keyVolume" .Values.cluster.keySecret | nindent 8 }}
{{- end }}
