{{- if .Values.ingress.enabled }}
{{- $hosts := list .Values.ingress.s3Host .Values.ingress.webHost | compact }}
{{- if or (empty $hosts) (eq .Values.ingress.s3Host .Values.ingress.webHost) }}
  {{- fail "set ingress.s3Host, ingress.webHost or both, to different names" }}
{{- end }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "holdfast.fullname" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
  {{- with .Values.ingress.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with .Values.ingress.tlsSecret }}
  tls:
    - secretName: {{ quote . }}
      hosts: {{ toJson $hosts }}
  {{- end }}
  rules:
    {{- range $hosts }}
    - host: {{ quote . }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: {{ include "holdfast.fullname" $ }}
                port:
                  name: {{ eq . $.Values.ingress.s3Host | ternary "s3" "web" }}
    {{- end }}
{{- end }}
