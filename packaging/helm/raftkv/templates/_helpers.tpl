{{/* With --reuse-values, values that an earlier chart lacked have no default. So templates give them one. */}}

{{- define "raftkv.name" -}}
{{- $part := .Values.nameOverride | default "raftkv" }}
{{- .Values.fullnameOverride | default (contains $part .Release.Name | ternary .Release.Name (print .Release.Name "-" $part)) }}
{{- end }}

{{/* The name keeps two clusters under one parent chart apart. */}}
{{- define "raftkv.releaseLabels" -}}
app.kubernetes.io/name: {{ or .Values.nameOverride .Values.fullnameOverride "raftkv" | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "raftkv.labels" -}}
{{ include "raftkv.releaseLabels" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "raftkv.memberLabels" -}}
{{ include "raftkv.releaseLabels" . }}
app.kubernetes.io/component: member
{{- end }}

{{- define "raftkv.scheme" -}}
{{ if .Values.tls.secretName }}https{{ else }}http{{ end }}
{{- end }}

{{/* A pod's host name is its own name, a dot, and this. */}}
{{- define "raftkv.domain" -}}
{{ include "raftkv.name" . }}-members.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* All members, as --initial-cluster and raftkvctl member set take them. */}}
{{- define "raftkv.members" -}}
{{- range $i := until (int .Values.replicas) }}
{{- $pod := printf "%s-%d" (include "raftkv.name" $) $i }}
{{- if $i }},{{ end }}{{ $pod }}={{ include "raftkv.scheme" $ }}://{{ $pod }}.{{ include "raftkv.domain" $ }}:2380
{{- end }}
{{- end }}

{{/*
Says how an upgrade changes the installed members' addresses:
  ""          not at all, or there is no cluster to ask, as in helm template;
  "single"    the domain of the only member, which the hook checks;
  "unready"   the domain of members of which none is ready, as when their names don't resolve;
  "refused"   in any other way.
*/}}
{{- define "raftkv.addressChange" -}}
{{- $name := include "raftkv.name" . }}
{{- with lookup "v1" "ConfigMap" .Release.Namespace (print $name "-members") }}
{{- $members := include "raftkv.members" $ }}
{{- $domain := "\\.svc\\.[^:]*" }}
{{- if eq (splitList "," .data.members | first) (splitList "," $members | first) }}
{{- else if ne (regexReplaceAll $domain .data.members "") (regexReplaceAll $domain $members "") }}refused
{{- else if eq (int $.Values.replicas) 1 }}single
{{- else if ((lookup "apps/v1" "StatefulSet" $.Release.Namespace $name).status).readyReplicas }}refused
{{- else }}unready
{{- end }}
{{- end }}
{{- end }}

{{- define "raftkv.endpoints" -}}
{{- range $i := until (int .Values.replicas) }}
{{- if $i }},{{ end }}{{ include "raftkv.scheme" $ }}://{{ include "raftkv.name" $ }}-{{ $i }}.{{ include "raftkv.domain" $ }}:2379
{{- end }}
{{- end }}

{{/* What the members' pods and the hook's pod have in common. */}}
{{- define "raftkv.pod" -}}
automountServiceAccountToken: false
# A service called etcd would set variables that raftkvd reads as flags.
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  {{- if not (kindIs "string" .Values.userId) }}
  {{- range list "runAsUser" "runAsGroup" "fsGroup" }}
  {{ . }}: {{ $.Values.userId | default 65532 | int64 }}
  {{- end }}
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{ toJson . }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end }}

{{- define "raftkv.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The variables with which raftkvctl uses the secret in /etc/raftkv/tls. */}}
{{- define "raftkv.clientVariables" -}}
{{- if .Values.tls.secretName -}}
- {name: RAFTKVCTL_CACERT, value: /etc/raftkv/tls/ca.crt}
{{- if .Values.tls.requireClientCertificates }}
- {name: RAFTKVCTL_CERT, value: /etc/raftkv/tls/tls.crt}
- {name: RAFTKVCTL_KEY, value: /etc/raftkv/tls/tls.key}
{{- end }}
{{- end }}
{{- end }}
