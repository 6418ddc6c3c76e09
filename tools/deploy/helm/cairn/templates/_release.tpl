{{/* The names, the labels and the shape of a release. */}}

{{- define "cairn.name" -}}
{{- .Values.fullnameOverride | default (contains "cairn" .Release.Name | ternary .Release.Name (print .Release.Name "-cairn")) -}}
{{- end -}}

{{/* The name of the headless service. A pod is POD.DOMAIN. */}}
{{- define "cairn.domain" -}}
{{ include "cairn.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "cairn.host" -}}
{{ include "cairn.name" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- define "cairn.secret" -}}
{{ .Values.auth.existingSecret | default (include "cairn.name" .) }}
{{- end -}}

{{- define "cairn.releaseSelector" -}}
app.kubernetes.io/name: {{ .Chart.Name | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "cairn.serverSelector" -}}
{{ include "cairn.releaseSelector" . }}
app.kubernetes.io/component: server
{{- end -}}

{{- define "cairn.labels" -}}
{{ include "cairn.releaseSelector" . }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ print .Chart.Name "-" .Chart.Version | replace "+" "_" }}
{{- end -}}

{{/* It takes the root context and a suffix for the name. Further labels may follow it. */}}
{{- define "cairn.metadata" -}}
{{- $root := first . -}}
metadata:
  name: {{ print (include "cairn.name" $root) (last .) | quote }}
  namespace: {{ $root.Release.Namespace | quote }}
  labels: {{- include "cairn.labels" $root | nindent 4 }}
{{- end -}}

{{- define "cairn.pods" -}}
{{- $cluster := add (mul .Values.cluster.shards .Values.cluster.copies) .Values.cluster.spares -}}
{{- get (dict "single" 1 "group" .Values.group.nodes "cluster" $cluster) .Values.mode -}}
{{- end -}}

{{/* The annotations of the running StatefulSet, as JSON. */}}
{{- define "cairn.installed" -}}
{{- lookup "apps/v1" "StatefulSet" .Release.Namespace (include "cairn.name" .) | dig "metadata" "annotations" dict | toJson -}}
{{- end -}}

{{/* No layout survives the loss of either of two zones, so with fewer than three, each machine counts as a zone. */}}
{{- define "cairn.zoneLabel" -}}
{{- $label := .Values.zones.label | default (get (include "cairn.installed" . | fromJson) "cairn/zone-label") -}}
{{- if eq .Values.mode "single" -}}
  {{- $label = "kubernetes.io/hostname" -}}
{{- else if not $label -}}
  {{- $label = "topology.kubernetes.io/zone" -}}
  {{- $zones := list -}}
  {{- range (lookup "v1" "Node" "" "").items -}}
    {{- $zones = dig "metadata" "labels" $label "" . | append $zones | uniq -}}
  {{- end -}}
  {{- if and $zones (lt (len (compact $zones)) 3) -}}
    {{- $label = "kubernetes.io/hostname" -}}
  {{- end -}}
{{- end -}}
{{- $label -}}
{{- end -}}
