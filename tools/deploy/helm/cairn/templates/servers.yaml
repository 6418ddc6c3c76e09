{{- include "cairn.check" . -}}
{{- $name := include "cairn.name" . -}}
{{- $zoneLabel := include "cairn.zoneLabel" . -}}
{{- $selector := include "cairn.serverSelector" . | fromYaml -}}
{{- $archive := .Values.backup.archive | ternary .Values.backup dict -}}
apiVersion: apps/v1
kind: StatefulSet
{{ include "cairn.metadata" (list . "") }}
  annotations:
    cairn/fixed: {{ include "cairn.fixed" . | fromYaml | toJson | quote }}
    cairn/zone-label: {{ quote $zoneLabel }}
    {{- if ne .Values.mode "single" }}
    cairn/cluster-secret: managed
    {{- end }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ include "cairn.pods" . }}
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.minReadySeconds }}
  selector: {matchLabels: {{ toJson $selector }}}
  template:
    metadata:
      labels: {{ merge dict $selector .Values.podLabels | toJson }}
      annotations:
        {{- $own := dict "cairn/checksum" (include "cairn.checksum" .) "kubectl.kubernetes.io/default-container" "cairn" }}
        {{- merge $own .Values.podAnnotations | toYaml | nindent 8 }}
    spec:
      {{- include "cairn.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      topologySpreadConstraints:
        - topologyKey: {{ quote $zoneLabel }}
          maxSkew: 1
          whenUnsatisfiable: {{ .Values.zones.required | ternary "DoNotSchedule" "ScheduleAnyway" }}
          nodeTaintsPolicy: Honor
          labelSelector: {matchLabels: {{ toJson $selector }}}
      {{- if .Values.affinity }}
      affinity: {{ toJson .Values.affinity }}
      {{- else }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            {{- range $label, $weight := dict "kubernetes.io/hostname" 30 $zoneLabel 100 }}
            - weight: {{ $weight }}
              podAffinityTerm:
                topologyKey: {{ quote $label }}
                labelSelector: {matchLabels: {{ toJson $selector }}}
            {{- end }}
      {{- end }}
      initContainers:
        - name: configure
          {{- include "cairn.container" . | nindent 10 }}
          command:
            - cairn-kube
            - configure
            - --mode={{ .Values.mode }}
            - --host=$(POD).{{ include "cairn.domain" . }}
            - --machine=$(MACHINE)
            - --zone-label={{ $zoneLabel }}
            - --name={{ $name }}
            - --domain={{ include "cairn.domain" . }}
            {{- include "cairn.loginOptions" . | nindent 12 }}
            {{- if .Values.auth.openBus }}
            - --no-cluster-secret
            {{- end }}
            {{- if not .Values.auth.enabled }}
            - --no-password
            {{- end }}
          env:
            - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: MACHINE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /data, readOnly: true}
            - {name: run, mountPath: /cairn/run}
            - {name: api, mountPath: /cairn/api, readOnly: true}
            {{- include "cairn.loginMounts" . | nindent 12 }}
            - {name: config, mountPath: /cairn/config, readOnly: true}
            - {name: state, mountPath: /cairn/state, readOnly: true}
            {{- if .Values.auth.usersSecret }}
            - {name: users, mountPath: /cairn/users, readOnly: true}
            {{- end }}
      containers:
        - name: cairn
          {{- include "cairn.container" . | nindent 10 }}
          command: [cairn-server, /cairn/run/node.conf]
          {{- if .Values.auth.enabled }}
          # This is for the tools in `kubectl exec`.
          env: [{name: REDISCLI_AUTH, valueFrom: {secretKeyRef: {name: {{ include "cairn.secret" . | quote }}, key: password}}}]
          {{- end }}
          {{- include "cairn.repositoryEnvironment" $archive | indent 10 }}
          ports:
            - {name: client, containerPort: 6379}
            - {name: http, containerPort: 9121}
            {{- if ne .Values.mode "single" }}
            - {name: bus, containerPort: 16379}
            {{- end }}
            {{- if eq .Values.mode "group" }}
            - {name: proxy, containerPort: 6380}
            - {name: sentinel, containerPort: 26379}
            {{- end }}
          {{- if .Values.restore.repository }}
          # No pod is ready, so no client sees a part of the data, until the Job has restored all of it.
          startupProbe: {exec: {command: [test, -e, /cairn/state/installed]}, periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 999999}
          {{- end }}
          # The HTTP port answers during a recovery too, however long that takes.
          livenessProbe: {httpGet: {path: /health/live, port: http}, periodSeconds: 10, timeoutSeconds: 10, failureThreshold: 6}
          readinessProbe: {httpGet: {path: /health/ready, port: http}, periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 2}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: data, mountPath: /data}
            - {name: run, mountPath: /cairn/run}
            - {name: tmp, mountPath: /tmp}
            - {name: state, mountPath: /cairn/state, readOnly: true}
            {{- include "cairn.loginMounts" . | nindent 12 }}
            {{- include "cairn.repositoryMounts" $archive | indent 12 }}
      volumes:
        - {name: run, emptyDir: {medium: Memory}}
        - {name: tmp, emptyDir: {}}
        - {name: config, configMap: {name: {{ quote $name }}}}
        - {name: state, configMap: {name: {{ $name }}-state}}
        {{- with .Values.auth.usersSecret }}
        - {name: users, secret: {secretName: {{ quote . }}, items: [{key: users.acl, path: users.acl}]}}
        {{- end }}
        {{- include "cairn.apiVolume" . | nindent 8 }}
        {{- include "cairn.loginVolumes" . | nindent 8 }}
        {{- include "cairn.repositoryVolumes" $archive | indent 8 }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {{- include "cairn.claim" (list . .Values.persistence.size) | nindent 8 }}
{{- if ne .Values.mode "single" }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "cairn.metadata" (list . "") }}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {{ toJson $selector }}}
{{- end }}
