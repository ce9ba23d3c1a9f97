{{/* Each of these secrets that is set is mounted at /etc/raftkv/KEY. */}}
{{- define "raftkv.secrets" -}}
tls: {{ quote .Values.tls.secretName }}
peer-tls: {{ .Values.tls.peerSecretName | default .Values.tls.secretName | quote }}
backup-key: {{ quote .Values.backup.keySecretName }}
backup-old-key: {{ .Values.backup.oldKeySecretName | default "" | quote }}
s3-ca: {{ quote .Values.backup.s3.caSecretName }}
{{- end }}

{{/* What the containers of a member's pod have in common. */}}
{{- define "raftkv.memberContainer" -}}
{{- $name := include "raftkv.name" . }}
{{- $backup := .Values.backup }}
{{- $secrets := include "raftkv.secrets" . | fromYaml }}
{{- include "raftkv.container" . }}
env:
  - name: POD_NAME
    valueFrom: {fieldRef: {fieldPath: metadata.name}}
  - name: POD_UID
    valueFrom: {fieldRef: {fieldPath: metadata.uid}}
  - name: MEMBERS
    valueFrom: {configMapKeyRef: {name: {{ $name }}-members, key: members}}
  # For raftkvctl in kubectl exec.
  - {name: TMPDIR, value: /var/lib/raftkv}
  - name: RAFTKVCTL_ENDPOINTS
    value: {{ include "raftkv.scheme" . }}://$(POD_NAME).{{ include "raftkv.domain" . }}:2379
  {{- include "raftkv.clientVariables" . | nindent 2 }}
  {{- with $secret := $backup.s3.credentialsSecretName }}
  {{- range list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" }}
  - name: {{ . }}
    valueFrom: {secretKeyRef: {name: {{ quote $secret }}, key: {{ . }}}}
  {{- end }}
  {{- end }}
resources: {{ toJson .Values.resources }}
volumeMounts:
  - {name: data, mountPath: /var/lib/raftkv}
  {{- if (.Values.restore.snapshot).claimName }}
  - {name: snapshot, mountPath: /snapshot, readOnly: true}
  {{- end }}
  {{- if $backup.claimName }}
  - {name: backup, mountPath: /backup}
  {{- end }}
  {{- if ($backup.s3.webIdentity).audience }}
  - {name: s3-token, mountPath: /etc/raftkv/s3-token, readOnly: true}
  {{- end }}
  {{- range $volume, $secret := $secrets }}
  {{- if $secret }}
  - {name: {{ $volume }}, mountPath: /etc/raftkv/{{ $volume }}, readOnly: true}
  {{- end }}
  {{- end }}
{{- end }}
