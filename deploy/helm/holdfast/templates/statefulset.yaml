{{- $layout := include "holdfast.layout" . | fromJson }}
{{- $fullname := include "holdfast.fullname" . }}
{{- $standby := .Values.standby | default dict }}
{{- range $number, $set := $layout.sets }}
{{- with $ }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $set.name }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
spec:
  serviceName: {{ $fullname }}-headless
  replicas: {{ if $standby.url }}{{ eq $number 0 | ternary 1 0 }}{{ else }}{{ $layout.replicas }}{{ end }}
  # No pod is ready before a quorum is up.
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.minReadySeconds }}
  updateStrategy:
    type: {{ include "holdfast.updateStrategy" . }}
  selector:
    matchLabels:
      {{- include "holdfast.selector" . | nindent 6 }}
      holdfast/set: {{ $set.name }}
  template:
    metadata:
      labels:
        {{- include "holdfast.selector" . | nindent 8 }}
        holdfast/set: {{ $set.name }}
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      annotations:
        checksum/state: {{ include "holdfast.state" .Values.state | sha256sum | quote }}
        {{- with .Values.podAnnotations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
    spec:
      automountServiceAccountToken: false
      # A Service named holdfast would add variables with the prefix HOLDFAST_.
      enableServiceLinks: false
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      {{- range $key := list "imagePullSecrets" "tolerations" "priorityClassName" "serviceAccountName" }}
      {{- with get $.Values $key }}
      {{ $key }}: {{ toJson . }}
      {{- end }}
      {{- end }}
      {{- with merge (empty $set.zone | ternary dict (dict .Values.zoneLabel $set.zone)) .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- if ne .Values.antiAffinity "none" }}
      {{- $labels := include "holdfast.selector" . | fromYaml }}
      {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $labels) }}
      affinity:
        podAntiAffinity:
          {{ .Values.antiAffinity }}DuringSchedulingIgnoredDuringExecution:
            {{- eq .Values.antiAffinity "required" | ternary $term (dict "weight" 100 "podAffinityTerm" $term) | list | toYaml | nindent 12 }}
      {{- end }}
      containers:
        - name: holdfast
          image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          {{- if $standby.url }}
          args: [recover, --follow, --env, --key, /restore/recovery.key, --from-backup, {{ quote $standby.url }}
            {{- with $standby.report }}, --report, {{ quote . }}{{ end }}]
          envFrom:
            - secretRef:
                name: {{ quote $standby.secret }}
          {{- else }}
          args: [server, --env]
          {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: HOLDFAST_NAME
              value: $(POD_NAME)
            - name: HOLDFAST_PLACE
              value: {{ $set.zone | default "default" }}/{{ $set.zone | default "default" }}/$(POD_NAME)
            - name: HOLDFAST_ADVERTISE
              value: $(POD_NAME).{{ $layout.domain }}:7400
            - name: HOLDFAST_ACCESS_KEY
              valueFrom:
                secretKeyRef:
                  name: {{ include "holdfast.secretName" . }}
                  key: access-key
            {{- range $key, $value := include "holdfast.config" . | fromJson }}
            {{- if kindIs "slice" $value }}
              {{- $value = join "," $value }}
            {{- else if not (kindIs "string" $value) }}
              {{- $value = toJson $value }}
            {{- end }}
            {{- if $value }}
            - name: HOLDFAST_{{ upper $key }}
              value: {{ quote $value }}
            {{- end }}
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: cluster, containerPort: 7400}
            - {name: s3, containerPort: 9000}
            - {name: metrics, containerPort: 9001}
            - {name: sync, containerPort: 9002}
            - {name: sync-quic, containerPort: 9002, protocol: UDP}
            - {name: web, containerPort: 9003}
          startupProbe:
            httpGet: {path: /health/live, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 120
          livenessProbe:
            httpGet: {path: /health/live, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health/ready, port: metrics}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          volumeMounts:
            - {name: metadata, mountPath: /data}
            {{- if (.Values.persistence.cache).size }}
            - {name: cache, mountPath: /cache}
            {{- end }}
            {{- range until (int .Values.persistence.disks.count) }}
            - {name: disk-{{ . }}, mountPath: /disks/{{ . }}}
            {{- end }}
            - {name: secrets, mountPath: /etc/holdfast/secrets, readOnly: true}
            - {name: state, mountPath: /etc/holdfast/state, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            {{- if $standby.url }}
            - {name: standby, mountPath: /restore, readOnly: true}
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: secrets
          projected:
            defaultMode: 288 # 0440
            sources:
              - secret:
                  name: {{ include "holdfast.secretName" . }}
                  items:
                    - {key: secret-key, path: secret-key}
                    - {key: cluster-secret, path: cluster-secret}
              {{- if (.Values.vault).address }}
              - serviceAccountToken:
                  path: vault-jwt
                  {{- with .Values.vault.audience }}
                  audience: {{ quote . }}
                  {{- end }}
              {{- with .Values.vault.caSecret }}
              - secret:
                  name: {{ quote . }}
                  items:
                    - {key: ca.crt, path: vault-ca.crt}
              {{- end }}
              {{- end }}
              {{- $files := dict }}
              {{- range concat $.Values.state.users $.Values.state.keys }}
              {{- with .passwordFrom | default .secretFrom }}
              {{- $_ := set $files (include "holdfast.secretFile" .) . }}
              {{- end }}
              {{- end }}
              {{- range $file, $from := $files }}
              - secret:
                  name: {{ quote $from.name }}
                  items:
                    - {key: {{ quote $from.key }}, path: {{ $file }}}
              {{- end }}
        - name: state
          configMap:
            name: {{ $fullname }}-state
        {{- if $standby.url }}
        - name: standby
          secret:
            secretName: {{ quote $standby.secret }}
            defaultMode: 288 # 0440
        {{- end }}
        - name: tmp
          emptyDir: {}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    {{- $claims := dict "metadata" .Values.persistence.metadata }}
    {{- if (.Values.persistence.cache).size }}
      {{- $_ := set $claims "cache" .Values.persistence.cache }}
    {{- end }}
    {{- range until (int .Values.persistence.disks.count) }}
      {{- $_ := set $claims (printf "disk-%d" .) $.Values.persistence.disks }}
    {{- end }}
    {{- range $name, $claim := $claims }}
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: {{ $name }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $claim.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ $claim.size }}
    {{- end }}
{{- end }}
{{- end }}
