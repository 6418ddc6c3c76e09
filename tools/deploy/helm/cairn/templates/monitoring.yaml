{{- if .Values.monitoring.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
{{ include "cairn.metadata" (list . "") }}
    {{- with .Values.monitoring.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{- include "cairn.serverSelector" . | nindent 6 }}
  # The alerts and the dashboards depend on the labels job, cluster and instance.
  podMetricsEndpoints:
    {{- $jobs := list (dict "name" "cairn" "path" "/metrics" "interval" "15s") }}
    {{- if eq .Values.mode "cluster" }}
    {{- $jobs = dict "name" "cairn-slots" "path" "/metrics/slots" "interval" "1m" | append $jobs }}
    {{- end }}
    {{- range $jobs }}
    - port: http
      path: {{ .path }}
      interval: {{ .interval }}
      authorization: {credentials: {name: {{ include "cairn.secret" $ | quote }}, key: metrics-token}}
      relabelings:
        - {targetLabel: job, replacement: {{ .name }}}
        - {targetLabel: cluster, replacement: {{ $.Release.Namespace }}/{{ include "cairn.name" $ }}}
        - {targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
    {{- end }}
{{- end }}
{{- if .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "cairn.metadata" (list . "") }}
    {{- with .Values.monitoring.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  {{- .Files.Get "dashboards/alerts.yml" | required "the chart lacks dashboards/alerts.yml" | nindent 2 }}
{{- end }}
{{- if .Values.monitoring.dashboards }}
---
apiVersion: v1
kind: ConfigMap
{{ include "cairn.metadata" (list . "-dashboards") }}
    {{- with .Values.monitoring.dashboardLabels }}{{ toYaml . | nindent 4 }}{{ end }}
data:
  {{- range $path, $_ := .Files.Glob "dashboards/*.json" }}
  cairn-{{ base $path }}: {{ $.Files.Get $path | mustFromJson | toJson | quote }}
  {{- else }}
  {{- fail "the chart lacks dashboards/*.json" }}
  {{- end }}
{{- end }}
