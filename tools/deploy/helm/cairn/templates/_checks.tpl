{{/* The values that a rolling update cannot change. */}}
{{- define "cairn.fixed" -}}
mode: {{ .Values.mode }}
clusterDomain: {{ .Values.clusterDomain | quote }}
persistence.size: {{ .Values.persistence.size | quote }}
persistence.storageClass: {{ .Values.persistence.storageClass | quote }}
{{- if ne .Values.mode "single" }}
tls: {{ empty .Values.tls.existingSecret | ternary "off" "on" | quote }}
{{- end }}
{{- if eq .Values.mode "group" }}
group.witnesses: {{ .Values.group.witnesses | quote }}
{{- end }}
{{- end -}}

{{/* The checks that the schema cannot make, or not with a clear message. */}}
{{- define "cairn.check" -}}
{{- $v := .Values -}}
{{- $name := include "cairn.name" . -}}
{{- if not (regexMatch "^[a-z][a-z0-9-]{0,39}$" $name) -}}
  {{- fail (printf "the name %s must begin with a letter, and have no dot and at most 40 characters: set fullnameOverride" $name) -}}
{{- end -}}

{{- $before := get (include "cairn.installed" . | fromJson) "cairn/fixed" | default "{}" | fromJson -}}
{{- range $key, $value := include "cairn.fixed" . | fromYaml -}}
  {{- if and (hasKey $before $key) (ne (get $before $key) $value) -}}
    {{- fail (printf "%s cannot be changed from %q to %q in an installed release" $key (get $before $key) $value) -}}
  {{- end -}}
{{- end -}}

{{- if eq $v.mode "cluster" -}}
  {{- if gt (include "cairn.pods" . | int) 1000 -}}
    {{- fail "a cluster has at most 1000 pods" -}}
  {{- end -}}
  {{- if lt (mul $v.cluster.shards ($v.cluster.synchronous | ternary $v.cluster.copies 1)) 3 -}}
    {{- fail "a failover needs three shards, or three pods with cluster.synchronous" -}}
  {{- end -}}
  {{- if ne $v.service.type "ClusterIP" -}}
    {{- fail "service.type must be ClusterIP, because the clients of a cluster connect to each pod" -}}
  {{- end -}}
{{- end -}}
{{- if and (eq $v.mode "group") (lt (sub $v.group.nodes $v.group.witnesses) 2) -}}
  {{- fail "a group needs two nodes that are not witnesses" -}}
{{- end -}}

{{- if and $v.auth.password (or $v.auth.existingSecret (not $v.auth.enabled)) -}}
  {{- fail "auth.password has no effect with auth.existingSecret, or without auth.enabled" -}}
{{- end -}}
{{- if and $v.tls.authClients (not $v.tls.existingSecret) -}}
  {{- fail "tls.authClients needs tls.existingSecret" -}}
{{- end -}}

{{- range $key, $r := pick $v "backup" "restore" -}}
  {{- if and (not $r.repository) (or $r.existingClaim $r.envSecret $r.keySecret $r.archive $r.until $r.owner) -}}
    {{- fail (printf "%s.repository is missing" $key) -}}
  {{- end -}}
  {{- if and $r.repository (ne (hasPrefix "s3://" $r.repository) (empty $r.existingClaim)) -}}
    {{- fail (printf "%s.repository must be either s3://BUCKET/FOLDER, or a folder in %s.existingClaim" $key $key) -}}
  {{- end -}}
{{- end -}}

{{- if and $v.backup.archive $v.backup.existingClaim (ne $v.mode "single") -}}
  {{- $claim := lookup "v1" "PersistentVolumeClaim" .Release.Namespace $v.backup.existingClaim -}}
  {{- if and $claim (not (has "ReadWriteMany" (dig "status" "accessModes" list $claim))) -}}
    {{- fail "with backup.archive, backup.existingClaim must be bound and ReadWriteMany, or all pods would run on one machine" -}}
  {{- end -}}
{{- end -}}

{{- $own := list
  "(tls-)?(proxy-|sentinel-)?port|bind|dir|daemonize|include|(replica|slave)of|availability-zone|sync-replication"
  "requirepass|user|aclfile|(master|primary)(user|auth)|metrics-(enabled|port|bind|token|tls)|archive-(repository|key-file)"
  "tls-(cluster|replication|auth-clients|(cert|key|ca-cert)-file)|group-.*"
  "cluster-(enabled|port|seeds|secret.*|announce-.*|repair-(copies|spares|user|auth))" -}}
{{- range $directive, $_ := $v.config -}}
  {{- if regexMatch (printf "^(%s)$" (join "|" $own)) $directive -}}
    {{- fail (printf "config.%s cannot be set, because the chart derives it from its other values" $directive) -}}
  {{- end -}}
{{- end -}}
{{- end -}}
