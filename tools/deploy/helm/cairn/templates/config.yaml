apiVersion: v1
kind: ConfigMap
{{ include "cairn.metadata" (list . "") }}
data:
  node.conf: |
    {{- print (include "cairn.directives" .) (include "cairn.shapeDirectives" .) | nindent 4 }}
---
# The Jobs keep their state here. Helm leaves it alone, because the template has no data.
apiVersion: v1
kind: ConfigMap
{{ include "cairn.metadata" (list . "-state") }}
{{- if not .Values.auth.existingSecret }}
{{- $kept := (lookup "v1" "Secret" .Release.Namespace (include "cairn.name" .)).data | default dict }}
{{- $given := dict "password" (b64enc .Values.auth.password) }}
---
# Like the volumes, the passwords outlive the release.
apiVersion: v1
kind: Secret
{{ include "cairn.metadata" (list . "") }}
  annotations: {helm.sh/resource-policy: keep}
data:
  {{- range list "password" "operator-password" "metrics-token" "cluster-secret" }}
  {{ . }}: {{ coalesce (get $given .) (get $kept .) (randAlphaNum 40 | b64enc) | quote }}
  {{- end }}
{{- end }}
