{{/* What the pods of the servers and of the Jobs have in common. */}}

{{- define "cairn.pod" -}}
serviceAccountName: {{ include "cairn.name" . | quote }}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
{{- range $key, $value := pick .Values "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $key }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- end -}}

{{- define "cairn.container" -}}
image: {{ print .Values.image.repository ":" (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- end -}}

{{- define "cairn.jobLabels" -}}
{{ include "cairn.releaseSelector" . }}
app.kubernetes.io/component: job
{{- end -}}

{{/* Only the containers that run cairn-kube mount this token. */}}
{{- define "cairn.apiVolume" -}}
- name: api
  projected:
    sources:
      - serviceAccountToken: {path: token}
      - configMap: {name: kube-root-ca.crt}
{{- end -}}

{{- define "cairn.loginVolumes" -}}
- {name: auth, secret: {secretName: {{ include "cairn.secret" . | quote }}}}
{{- with .Values.tls.existingSecret }}
- {name: tls, secret: {secretName: {{ quote . }}}}
{{- end }}
{{- end -}}

{{- define "cairn.loginMounts" -}}
- {name: auth, mountPath: /cairn/auth, readOnly: true}
{{- if .Values.tls.existingSecret }}
- {name: tls, mountPath: /cairn/tls, readOnly: true}
{{- end }}
{{- end -}}

{{- define "cairn.loginOptions" -}}
- --user=operator
- --password-file=/cairn/auth/operator-password
{{- if .Values.tls.existingSecret }}
- --tls
- --cacert=/cairn/tls/ca.crt
- --cert=/cairn/tls/tls.crt
- --key=/cairn/tls/tls.key
{{- end }}
{{- end -}}

{{- define "cairn.scratchVolume" -}}
- name: tmp
  {{- if .Values.jobs.scratchSize }}
  ephemeral:
    volumeClaimTemplate:
      spec: {{- include "cairn.claim" (list . .Values.jobs.scratchSize) | nindent 8 }}
  {{- else }}
  emptyDir: {}
  {{- end }}
{{- end -}}

{{/* It takes the root context and the size. */}}
{{- define "cairn.claim" -}}
accessModes: [ReadWriteOnce]
resources: {requests: {storage: {{ last . }}}}
{{- with (first .).Values.persistence.storageClass }}
storageClassName: {{ quote . }}
{{- end }}
{{- end -}}

{{/* The remaining templates take .Values.backup or .Values.restore. */}}

{{- define "cairn.repository" -}}
{{ if .existingClaim }}/cairn/repository/{{ end }}{{ .repository }}
{{- end -}}

{{- define "cairn.repositoryArguments" -}}
{{- if .keySecret -}}
- --key-file=/cairn/key/backup.key
{{ end -}}
- {{ include "cairn.repository" . | quote }}
{{- end -}}

{{- define "cairn.repositoryVolumes" -}}
{{- with .existingClaim }}
- {name: repository, persistentVolumeClaim: {claimName: {{ quote . }}}}
{{- end }}
{{- with .keySecret }}
- {name: key, secret: {secretName: {{ quote . }}}}
{{- end }}
{{- end -}}

{{- define "cairn.repositoryMounts" -}}
{{- if .existingClaim }}
- {name: repository, mountPath: /cairn/repository}
{{- end }}
{{- if .keySecret }}
- {name: key, mountPath: /cairn/key, readOnly: true}
{{- end }}
{{- end -}}

{{- define "cairn.repositoryEnvironment" -}}
{{- with .envSecret }}
envFrom: [{secretRef: {name: {{ quote . }}}}]
{{- end }}
{{- end -}}
