{{- $sync := (.Values.sync).service | default dict -}}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "holdfast.fullname" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  sessionAffinity: {{ .Values.service.sessionAffinity | default "None" }}
  selector:
    {{- include "holdfast.selector" . | nindent 4 }}
  ports:
    - {name: s3, port: 9000, targetPort: s3}
    {{- if not $sync.enabled }}
    - {name: sync, port: 9002, targetPort: sync}
    - {name: sync-quic, port: 9002, targetPort: sync-quic, protocol: UDP}
    {{- end }}
    - {name: web, port: 9003, targetPort: web}
{{- if $sync.enabled }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "holdfast.fullname" . }}-sync
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
  {{- with $sync.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $sync.type | default "LoadBalancer" }}
  sessionAffinity: {{ $sync.sessionAffinity | default "None" }}
  selector:
    {{- include "holdfast.selector" . | nindent 4 }}
  ports:
    - {name: sync, port: {{ $sync.port | default 9002 }}, targetPort: sync}
    {{- if $sync.udp }}
    - {name: sync-quic, port: {{ $sync.port | default 9002 }}, targetPort: sync-quic, protocol: UDP}
    {{- end }}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "holdfast.fullname" . }}-headless
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
    app.kubernetes.io/component: headless
spec:
  clusterIP: None
  # Pods must find each other before they can be ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "holdfast.selector" . | nindent 4 }}
  ports:
    - {name: cluster, port: 7400, targetPort: cluster}
    - {name: metrics, port: 9001, targetPort: metrics}
