{{- $isGroup := eq .Values.mode "group" -}}
apiVersion: v1
kind: Service
{{ include "cairn.metadata" (list . "") }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "cairn.serverSelector" . | nindent 4 }}
  ports:
    - {name: client, port: 6379, targetPort: {{ $isGroup | ternary "proxy" "client" }}}
    {{- if and $isGroup (eq .Values.service.type "ClusterIP") }}
    - {name: sentinel, port: 26379, targetPort: sentinel}
    {{- end }}
---
# The nodes must find each other before they can become ready.
apiVersion: v1
kind: Service
{{ include "cairn.metadata" (list . "-nodes") }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "cairn.serverSelector" . | nindent 4 }}
  ports:
    - {name: client, port: 6379}
    - {name: http, port: 9121}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "cairn.metadata" (list . "") }}
spec:
  podSelector:
    matchLabels: {{- include "cairn.serverSelector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 6379}, {port: 6380}, {port: 16379}]
      from:
        - podSelector:
            matchLabels: {{- include "cairn.releaseSelector" . | nindent 14 }}
    {{- with .Values.networkPolicy.clients }}
    - ports: [{port: 6379}{{ if $isGroup }}, {port: 6380}, {port: 26379}{{ end }}]
      from: {{ toJson . }}
    {{- end }}
    {{- with .Values.networkPolicy.monitoring }}
    - ports: [{port: 9121}]
      from: {{ toJson . }}
    {{- end }}
{{- end }}
