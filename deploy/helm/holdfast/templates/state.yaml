apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "holdfast.fullname" . }}-state
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
data:
  state.toml: |
    {{- include "holdfast.state" .Values.state | nindent 4 }}
