{{/* It takes the root context, the command of cairn-kube, and the values of a restore. */}}
{{- define "cairn.kubeJob" -}}
{{- $command := index . 1 -}}
{{- $restore := index . 2 -}}
{{- with first . -}}
# The program retries by itself, so status 1 is final. A pod that is killed or evicted is replaced.
podFailurePolicy:
  rules: [{action: FailJob, onExitCodes: {operator: In, values: [1, 2]}}]
template:
  metadata:
    labels: {{- include "cairn.jobLabels" . | nindent 6 }}
  spec:
    {{- include "cairn.pod" . | nindent 4 }}
    restartPolicy: Never
    containers:
      - name: {{ $command }}
        {{- include "cairn.container" . | nindent 8 }}
        command:
          - cairn-kube
          - {{ $command }}
          - --mode={{ .Values.mode }}
          - --name={{ include "cairn.name" . }}
          - --namespace={{ .Release.Namespace }}
          - --domain={{ include "cairn.domain" . }}
          - --pods={{ include "cairn.pods" . }}
          {{- if eq .Values.mode "cluster" }}
          - --shards={{ .Values.cluster.shards }}
          - --copies={{ .Values.cluster.copies }}
          {{- if .Values.cluster.force }}
          - --force
          {{- end }}
          {{- end }}
          {{- if .Values.auth.openBus }}
          - --no-cluster-secret
          {{- end }}
          - --timeout={{ .Values.jobs.timeoutSeconds }}
          {{- include "cairn.loginOptions" . | nindent 10 }}
          {{- if $restore.repository }}
          - --
          - cairn-snapshot
          - restore
          - --into-empty
          - --host={{ include "cairn.name" . }}-0.{{ include "cairn.domain" . }}
          {{- range $option, $value := pick $restore "until" "owner" }}
          {{- if $value }}
          - {{ print "--" $option "=" $value | quote }}
          {{- end }}
          {{- end }}
          {{- include "cairn.loginOptions" . | nindent 10 }}
          {{- include "cairn.repositoryArguments" $restore | nindent 10 }}
          - {{ quote $restore.name }}
          {{- end }}
        {{- include "cairn.repositoryEnvironment" $restore | indent 8 }}
        resources: {{ toJson .Values.jobs.resources }}
        volumeMounts:
          - {name: api, mountPath: /cairn/api, readOnly: true}
          {{- include "cairn.loginMounts" . | nindent 10 }}
          {{- if $restore.repository }}
          - {name: tmp, mountPath: /tmp}
          {{- include "cairn.repositoryMounts" $restore | indent 10 }}
          {{- end }}
    volumes:
      {{- include "cairn.apiVolume" . | nindent 6 }}
      {{- include "cairn.loginVolumes" . | nindent 6 }}
      {{- if $restore.repository }}
      {{- include "cairn.scratchVolume" . | nindent 6 }}
      {{- include "cairn.repositoryVolumes" $restore | indent 6 }}
      {{- end }}
{{- end -}}
{{- end -}}

{{- $state := (lookup "v1" "ConfigMap" .Release.Namespace (print (include "cairn.name" .) "-state")).data | default dict -}}
# This Job is not a hook, because `helm install --wait` runs hooks only when the pods are ready, and they need it to become ready.
# A Job cannot be changed, so each revision has its own.
apiVersion: batch/v1
kind: Job
{{ include "cairn.metadata" (list . (print "-apply-" .Release.Revision)) }}
spec:
  {{- include "cairn.kubeJob" (list . "apply" (hasKey $state "installed" | ternary dict .Values.restore)) | nindent 2 }}
---
# This Job empties the pods that the upgrade is going to delete. If it fails, Helm changes nothing.
apiVersion: batch/v1
kind: Job
{{ include "cairn.metadata" (list . "-prepare") }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  {{- include "cairn.kubeJob" (list . "prepare" dict) | nindent 2 }}
