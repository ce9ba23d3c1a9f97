{{/* The flags that the chart gives raftkvd, as YAML. None may depend on the number of replicas, or scaling would restart every pod. */}}
{{- define "raftkv.flags" -}}
{{- $name := include "raftkv.name" . }}
{{- $scheme := include "raftkv.scheme" . }}
{{- $host := printf "$(POD_NAME).%s" (include "raftkv.domain" .) -}}
name: $(POD_NAME)
data-dir: /var/lib/raftkv/data
listen-client-urls: {{ $scheme }}://0.0.0.0:2379
listen-peer-urls: {{ $scheme }}://0.0.0.0:2380
listen-metrics-urls: http://0.0.0.0:2381
advertise-client-urls: {{ $scheme }}://{{ $host }}:2379
initial-advertise-peer-urls: {{ $scheme }}://{{ $host }}:2380
initial-cluster: $(MEMBERS)
initial-cluster-state: auto
initial-cluster-token: {{ .Release.Namespace }}/{{ $name }}
heal: true
# Going from 1 to 7 replicas adds six learners before their pods exist.
max-learners: 6
{{- with .Values.tls }}
{{- if .secretName }}
cert-file: /etc/raftkv/tls/tls.crt
key-file: /etc/raftkv/tls/tls.key
{{- if .requireClientCertificates }}
trusted-ca-file: /etc/raftkv/tls/ca.crt
client-cert-auth: true
{{- end }}
peer-cert-file: /etc/raftkv/peer-tls/tls.crt
peer-key-file: /etc/raftkv/peer-tls/tls.key
peer-trusted-ca-file: /etc/raftkv/peer-tls/ca.crt
{{- end }}
{{- end }}
{{- with .Values.backup }}
{{- if .claimName }}
backup-to: /backup/{{ $name }}
{{- else if .s3.url }}
backup-to: {{ quote .s3.url }}
{{- end }}
{{- with .s3.endpoint }}
backup-s3-endpoint: {{ quote . }}
{{- end }}
{{- with .s3.region }}
backup-s3-region: {{ quote . }}
{{- end }}
{{- if .s3.caSecretName }}
backup-s3-ca-file: /etc/raftkv/s3-ca/ca.crt
{{- end }}
{{- if (.s3.webIdentity).audience }}
backup-s3-web-identity-token-file: /etc/raftkv/s3-token/token
{{- end }}
{{- with (.s3.webIdentity).roleArn }}
backup-s3-role-arn: {{ quote . }}
{{- end }}
{{- with (.s3.webIdentity).stsEndpoint }}
backup-s3-sts-endpoint: {{ quote . }}
{{- end }}
{{- if .oldKeySecretName }}
backup-old-key-file: /etc/raftkv/backup-old-key/key
{{- end }}
{{- if .keySecretName }}
backup-key-file: /etc/raftkv/backup-key/key
{{- end }}
{{- end }}
{{- with .Values.restore }}
{{- if .ifEmpty }}
restore-if-empty: true
{{- with .to }}
restore-to: {{ toJson . }}
{{- end }}
{{- with or .series .history }}
restore-history: {{ quote . }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* The chart's flags and the user's, as the container's arguments. */}}
{{- define "raftkv.arguments" -}}
{{- $flags := include "raftkv.flags" . | fromYaml }}
{{- range $flag, $value := .Values.flags }}
{{- if hasKey $flags $flag }}
{{- fail (printf "flags.%s: the chart sets this flag itself; leave it out" $flag) }}
{{- end }}
{{- $_ := set $flags $flag $value }}
{{- end }}
{{- $service := printf "%s.%s" (include "raftkv.name" .) .Release.Namespace }}
{{- $hosts := list (include "raftkv.name" .) $service (print $service ".svc") (print $service ".svc." .Values.clusterDomain) }}
{{- $_ := set $flags "host-whitelist" (get $flags "host-whitelist" | append $hosts | compact | join ",") }}
{{- range $flag, $value := $flags }}
- {{ include "raftkv.argument" (list $flag $value) }}
{{- end }}
{{- end }}

{{- define "raftkv.restoreArguments" -}}
{{- $flags := include "raftkv.flags" . | fromYaml -}}
- {{ get $flags "backup-to" | quote }}
# The pod may start again, or come back by a rollback.
- --keep-existing
{{- $flags = pick $flags "name" "data-dir" "initial-advertise-peer-urls" }}
{{- range $flag, $value := merge (include "raftkv.flags" . | fromYaml) .Values.flags }}
{{- if regexMatch "^backup-(s3-|(old-)?key-file)" $flag }}
{{- $_ := set $flags $flag $value }}
{{- end }}
{{- end }}
{{- /* Each restore needs a token that no earlier cluster had. */}}
{{- $flags = merge $flags (pick .Values.restore "to" "series" "history") (dict "initial-cluster-token" "restored-$(POD_UID)") }}
{{- range $flag, $value := $flags }}
{{- if $value }}
- {{ include "raftkv.argument" (list $flag $value) }}
{{- end }}
{{- end }}
{{- end }}

{{/* Takes a flag and its value. Helm reads numbers as floats, and would print large ones with an exponent. */}}
{{- define "raftkv.argument" -}}
{{ printf "--%s=%v" (first .) (ternary (int64 (last .)) (last .) (kindIs "float64" (last .))) | quote }}
{{- end }}
