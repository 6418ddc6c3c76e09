{{/* The directives whose change restarts the pods. */}}
{{- define "cairn.directives" -}}
{{- $tls := empty .Values.tls.existingSecret | ternary "" "tls-" -}}
dir /data
protected-mode no
metrics-port 9121
metrics-bind *
{{ $tls }}port 6379
{{- if $tls }}
port 0
tls-cert-file /cairn/tls/tls.crt
tls-key-file /cairn/tls/tls.key
tls-ca-cert-file /cairn/tls/ca.crt
tls-auth-clients {{ .Values.tls.authClients | ternary "yes" "no" }}
tls-auto-reload-interval 60
tls-cluster yes
tls-replication yes
{{- end }}
{{- if eq .Values.mode "single" }}
appendfsync always
{{- else }}
cluster-node-timeout 5000
shutdown-on-sigterm failover
shutdown-timeout 30
{{- end }}
{{- if eq .Values.mode "group" }}
group-name {{ include "cairn.name" . }}
group-bootstrap no
{{ $tls }}proxy-port 6380
{{ $tls }}sentinel-port 26379
{{- end }}
{{- if eq .Values.mode "cluster" }}
cluster-enabled yes
cluster-preferred-endpoint-type hostname
cluster-allow-replica-migration no
cluster-seeds {{ include "cairn.domain" . }}:6379
cluster-repair yes
sync-replication {{ .Values.cluster.synchronous | ternary "yes" "no" }}
{{- end }}
{{- if .Values.backup.archive }}
archive-repository {{ include "cairn.repository" .Values.backup }}
{{- if .Values.backup.keySecret }}
archive-key-file /cairn/key/backup.key
{{- end }}
{{- end }}
{{- range $directive, $value := .Values.config }}
{{- range kindIs "slice" $value | ternary $value (list $value) }}
{{ $directive }} {{ include "cairn.directiveValue" . }}
{{- end }}
{{- end }}
{{- end -}}

{{/* YAML reads yes as true, and Helm would print a large number with an exponent. */}}
{{- define "cairn.directiveValue" -}}
{{- if kindIs "bool" . -}}
  {{ ternary "yes" "no" . }}
{{- else if kindIs "string" . -}}
  {{ . | default (quote "") }}
{{- else -}}
  {{ int64 . }}
{{- end -}}
{{- end -}}

{{/* The directives that the Jobs change on the running nodes, so that scaling restarts no pod. */}}
{{- define "cairn.shapeDirectives" -}}
{{- if eq .Values.mode "group" }}
{{- range $list, $count := pick .Values.group "nodes" "witnesses" }}
{{- if $count }}
group-{{ $list }}{{ range until (int $count) }} {{ include "cairn.name" $ }}-{{ . }}.{{ include "cairn.domain" $ }}:6379{{ end }}
{{- end }}
{{- end }}
{{- else if eq .Values.mode "cluster" }}
cluster-repair-copies {{ .Values.cluster.copies }}
cluster-repair-spares {{ .Values.cluster.spares }}
{{- end }}
{{- end -}}

{{/* It changes when the pods must restart to see their configuration or their users. */}}
{{- define "cairn.checksum" -}}
{{- $parts := list (include "cairn.directives" .) .Values.auth.password -}}
{{- range list .Values.auth.existingSecret .Values.auth.usersSecret (and .Values.backup.archive .Values.backup.envSecret) | compact -}}
  {{- $parts = (lookup "v1" "Secret" $.Release.Namespace .).data | append $parts -}}
{{- end -}}
{{- toJson $parts | sha256sum -}}
{{- end -}}
