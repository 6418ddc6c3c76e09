{{/* It takes the root context, and a command of cairn-snapshot with its options. */}}
{{- define "cairn.snapshotContainer" -}}
{{- $words := last . -}}
{{- with first . -}}
- name: {{ first $words }}
  {{- include "cairn.container" . | nindent 2 }}
  command:
    - cairn-snapshot
    {{- toYaml $words | nindent 4 }}
    {{- include "cairn.repositoryArguments" .Values.backup | nindent 4 }}
  {{- include "cairn.repositoryEnvironment" .Values.backup | indent 2 }}
  resources: {{ toJson .Values.jobs.resources }}
  volumeMounts:
    - {name: tmp, mountPath: /tmp}
    {{- include "cairn.loginMounts" . | nindent 4 }}
    {{- include "cairn.repositoryMounts" .Values.backup | indent 4 }}
{{- end -}}
{{- end -}}

{{- $connection := print "--host=" (include "cairn.host" .) | append (include "cairn.loginOptions" . | fromYamlArray) -}}
{{- $prune := list "prune" -}}
{{- range $period, $count := .Values.backup.keep -}}
  {{- if $count -}}
    {{- $prune = print "--keep-" $period "=" $count | append $prune -}}
  {{- end -}}
{{- end -}}
{{- $backup := dict "schedule" .Values.backup.schedule "first" (prepend $connection "backup") "last" $prune -}}
{{- $verify := dict "schedule" .Values.backup.verifySchedule "last" (concat (list "verify" "--restore" "--report") $connection) -}}

{{- range $suffix, $job := dict "-backup" $backup "-verify" $verify }}
{{- if and $.Values.backup.repository $job.schedule }}
---
apiVersion: batch/v1
kind: CronJob
{{ include "cairn.metadata" (list $ $suffix) }}
spec:
  schedule: {{ quote $job.schedule }}
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 4
      template:
        metadata:
          labels: {{- include "cairn.jobLabels" $ | nindent 12 }}
        spec:
          {{- include "cairn.pod" $ | nindent 10 }}
          restartPolicy: Never
          {{- with $job.first }}
          initContainers: {{- include "cairn.snapshotContainer" (list $ .) | nindent 12 }}
          {{- end }}
          containers: {{- include "cairn.snapshotContainer" (list $ $job.last) | nindent 12 }}
          volumes:
            {{- include "cairn.scratchVolume" $ | nindent 12 }}
            {{- include "cairn.loginVolumes" $ | nindent 12 }}
            {{- include "cairn.repositoryVolumes" $.Values.backup | indent 12 }}
{{- end }}
{{- end }}
