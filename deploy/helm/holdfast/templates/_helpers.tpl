{{- define "holdfast.name" -}}
{{ .Values.nameOverride | default .Chart.Name }}
{{- end }}

{{- define "holdfast.fullname" -}}
{{- $name := include "holdfast.name" . -}}
{{ .Values.fullnameOverride | default (contains $name .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name $name)) }}
{{- end }}

{{- define "holdfast.selector" -}}
app.kubernetes.io/name: {{ include "holdfast.name" . | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "holdfast.labels" -}}
{{ include "holdfast.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{- define "holdfast.secretName" -}}
{{ .Values.existingSecret | default (include "holdfast.fullname" .) }}
{{- end }}

{{/* The Prometheus job. The alerts and dashboards tell clusters apart by it. */}}
{{- define "holdfast.job" -}}
holdfast/{{ .Release.Namespace }}/{{ include "holdfast.fullname" . }}
{{- end }}

{{- define "holdfast.updateStrategy" -}}
{{ .Values.updateStrategy | default (gt (len .Values.zones) 1 | ternary "OnDelete" "RollingUpdate") }}
{{- end }}

{{- define "holdfast.shutdownDelay" -}}
{{- $grace := int .Values.terminationGracePeriodSeconds }}
{{- $delay := kindIs "invalid" .Values.shutdownDelaySeconds | ternary (min 15 (div $grace 4)) .Values.shutdownDelaySeconds | int }}
{{- if ge $delay $grace }}
  {{- fail "shutdownDelaySeconds leaves no time for running requests: raise terminationGracePeriodSeconds" }}
{{- end }}
{{- printf "%ds" $delay }}
{{- end }}

{{/* As JSON: the StatefulSets, their replicas, the pods' DNS domain, and the pods that keep the metadata. */}}
{{- define "holdfast.layout" -}}
{{- $fullname := include "holdfast.fullname" . }}
{{- $sets := list }}
{{- range .Values.zones | default (list "") }}
  {{- $name := printf "%s-%s" $fullname (regexReplaceAll "[^a-z0-9]+" (lower .) "-") | trimSuffix "-" }}
  {{- if gt (len $name) 52 }}
    {{- fail (printf "the StatefulSet name %s has more than 52 characters: set a shorter fullnameOverride" $name) }}
  {{- end }}
  {{- $sets = append $sets (dict "name" $name "zone" .) }}
{{- end }}
{{- $replicas := .Values.replicas | default (empty .Values.zones | ternary 3 1) | int }}
{{- $hosts := mul $replicas (len $sets) }}
{{- if lt $hosts (int .Values.members) }}
  {{- fail (printf "%d metadata members need as many pods, but there are %d: raise replicas or add zones" (int .Values.members) $hosts) }}
{{- end }}
{{- $members := list }}
{{- range until (int .Values.members) }}
  {{- $members = append $members (printf "%s-%d" (index $sets (mod . (len $sets))).name (div . (len $sets))) }}
{{- end }}
{{- $domain := printf "%s-headless.%s.svc.%s" $fullname .Release.Namespace .Values.clusterDomain }}
{{- dict "sets" $sets "replicas" $replicas "hosts" $hosts "members" $members "domain" $domain | toJson }}
{{- end }}

{{/* As JSON: the configuration keys that are the same on all pods. */}}
{{- define "holdfast.config" -}}
{{- $layout := include "holdfast.layout" . | fromJson }}
{{- $members := list }}
{{- range $layout.members }}
  {{- $members = append $members (printf "%s.%s:7400" . $layout.domain) }}
{{- end }}
{{- /* A subdirectory, because the root of a volume may hold lost+found. */}}
{{- $devices := list }}
{{- range until (int .Values.persistence.disks.count) }}
  {{- $devices = append $devices (printf "/disks/%d/holdfast" .) }}
{{- end }}
{{- $config := dict
  "data" "/data"
  "operator" "/data"
  "devices" $devices
  "roles" "meta,storage,gateway"
  "members" $members
  "initial_hosts" $layout.hosts
  "ec" .Values.erasureProfile
  "secret_key_file" "/etc/holdfast/secrets/secret-key"
  "cluster_secret_file" "/etc/holdfast/secrets/cluster-secret"
  "apply" "/etc/holdfast/state/state.toml"
  "shutdown_delay" (include "holdfast.shutdownDelay" .)
  "public_sync_address" ((.Values.sync).publicAddress | default "")
  "log" .Values.log.level
  "log_format" .Values.log.format
}}
{{- range $key, $port := dict "listen" 7400 "s3" 9000 "metrics" 9001 "sync" 9002 "web" 9003 }}
  {{- $_ := set $config $key (printf "%s:%d" $.Values.listenAddress $port) }}
{{- end }}
{{- if and .Values.ingress.enabled .Values.ingress.s3Host }}
  {{- $scheme := empty .Values.ingress.tlsSecret | ternary "http" "https" }}
  {{- $_ := set $config "public_url" (printf "%s://%s" $scheme .Values.ingress.s3Host) }}
{{- end }}
{{- if (.Values.persistence.cache).size }}
  {{- $_ := set $config "search_dir" "/cache" }}
  {{- $_ := set $config "preview_dir" "/cache" }}
{{- end }}
{{- if (.Values.vault).address }}
  {{- $_ := set $config "vault_address" .Values.vault.address }}
  {{- $_ := set $config "vault_kubernetes_role" .Values.vault.role }}
  {{- $_ := set $config "vault_kubernetes_token_file" "/etc/holdfast/secrets/vault-jwt" }}
  {{- if .Values.vault.caSecret }}
    {{- $_ := set $config "vault_ca_file" "/etc/holdfast/secrets/vault-ca.crt" }}
  {{- end }}
{{- end }}
{{- range $key, $value := .Values.config }}
  {{- if has $key (list "vault_token" "vault_secret_id" "search_password") }}
    {{- fail (printf "config.%s belongs in a Secret: use extraEnv" $key) }}
  {{- end }}
  {{- if has $key (list "secret_key" "cluster_secret" "access_key") }}
    {{- fail (printf "config.%s belongs in a Secret: use existingSecret" $key) }}
  {{- end }}
  {{- if and (ne $key "public_url") (or (hasKey $config $key) (has $key (list "name" "place" "advertise"))) }}
    {{- fail (printf "the chart sets config.%s: remove it from your values" $key) }}
  {{- end }}
  {{- $_ := set $config $key $value }}
{{- end }}
{{- toJson $config }}
{{- end }}

{{/* Running pods get a new state file but keep their old mounts, so a file's name must always mean the same secret. */}}
{{- define "holdfast.secretFile" -}}
state-{{ printf "%s/%s" .name .key | sha256sum | trunc 16 }}
{{- end }}

{{/* The state file. JSON strings, booleans and lists are valid TOML. */}}
{{- define "holdfast.state" -}}
# Generated from the chart's `state` values.
{{- range $table, $entries := dict "policy" .policies "user" .users "key" .keys "bucket" .buckets }}
{{- range $entry := $entries }}

[[{{ $table }}]]
{{- range $key, $value := $entry }}
{{- if eq $key "passwordFrom" }}
password_file = "/etc/holdfast/secrets/{{ include "holdfast.secretFile" $value }}"
{{- else if eq $key "secretFrom" }}
secret_key_file = "/etc/holdfast/secrets/{{ include "holdfast.secretFile" $value }}"
{{- else }}
{{ snakecase $key }} = {{ kindIs "map" $value | ternary (toJson $value) $value | toJson }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
