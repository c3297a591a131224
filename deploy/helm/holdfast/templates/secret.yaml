{{- if not .Values.existingSecret }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace (include "holdfast.fullname" .)).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "holdfast.fullname" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
  annotations:
    # The volumes outlive the release, and their cluster needs these keys.
    helm.sh/resource-policy: keep
type: Opaque
data:
  access-key: {{ get $old "access-key" | default (randAlphaNum 20 | upper | b64enc) | quote }}
  secret-key: {{ get $old "secret-key" | default (randAlphaNum 40 | b64enc) | quote }}
  cluster-secret: {{ get $old "cluster-secret" | default (randAlphaNum 64 | b64enc) | quote }}
{{- end }}
