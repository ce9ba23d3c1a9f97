{{- /* Refuses values that don't fit together. The schema checks each by itself, but can't give advice. */}}
{{- $name := include "raftkv.name" . }}
{{- if gt (len $name) 52 }}
{{- fail (printf "the name %s is too long for a StatefulSet, which takes 52 characters; choose a shorter release name, or set fullnameOverride" $name) }}
{{- end }}

{{- with .Values.tls }}
{{- if and (not .secretName) (or .peerSecretName .rootSecretName) }}
{{- fail "tls.peerSecretName and tls.rootSecretName need tls.secretName, which turns TLS on" }}
{{- end }}
{{- if and .rootSecretName (not .requireClientCertificates) }}
{{- fail "tls.rootSecretName needs tls.requireClientCertificates; without that, log in with rootLoginSecretName" }}
{{- end }}
{{- end }}

{{- with .Values.backup }}
{{- if and .claimName .s3.url }}
{{- fail "backup.claimName and backup.s3.url are two places for one backup; set one of them" }}
{{- end }}
{{- if and .s3.url (not (or .s3.credentialsSecretName (.s3.webIdentity).audience $.Values.serviceAccountName)) }}
{{- fail "backup.s3.url needs backup.s3.credentialsSecretName, a secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or backup.s3.webIdentity.audience" }}
{{- end }}
{{- if and (not .s3.url) (or .s3.endpoint .s3.region .s3.credentialsSecretName .s3.caSecretName) }}
{{- fail "backup.s3 has no url, so there would be no backup in S3; set backup.s3.url to s3://BUCKET/PREFIX" }}
{{- end }}
{{- if and .keySecretName (not (or .claimName .s3.url)) }}
{{- fail "backup.keySecretName is set, but there would be no backup; set backup.claimName or backup.s3.url" }}
{{- end }}
{{- end }}

{{- if and .Values.restore.ifEmpty (not (or .Values.backup.claimName .Values.backup.s3.url)) }}
{{- fail "restore.ifEmpty needs the backup's place; set backup.claimName or backup.s3.url" }}
{{- end }}
{{- if and .Values.restore.ifEmpty .Values.restore.enabled }}
{{- fail "restore.ifEmpty and restore.enabled are two ways to restore; set one of them" }}
{{- end }}
{{- if .Values.restore.enabled }}
{{- if not (or .Values.backup.claimName .Values.backup.s3.url) }}
{{- fail "restore.enabled needs the backup's place; set backup.claimName or backup.s3.url" }}
{{- end }}
{{- if ne (int .Values.replicas) 1 }}
{{- fail "restore.enabled makes one member. Use restore.ifEmpty instead; or set replicas=1, and later upgrade with restore.enabled=false and more replicas" }}
{{- end }}
{{- end }}

{{- $installed := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- if and $installed (not (dig "enabled" true (.Values.hook | default dict))) }}
{{- if lt (int .Values.replicas) (int $installed.spec.replicas) }}
{{- fail "without the hook, the pods that stop would stay members, which can cost the majority; set hook.enabled=true" }}
{{- end }}
{{- end }}

{{- if (.Values.restore.snapshot).claimName }}
{{- if and $installed (not (dig "spec" "template" "spec" "initContainers" list $installed)) }}
{{- fail "restore.snapshot fills only an empty volume, and this release is running; install a new release" }}
{{- end }}
{{- if or .Values.restore.enabled .Values.restore.ifEmpty }}
{{- fail "restore.snapshot and restoring the backup are two ways to fill a volume; set one of them" }}
{{- end }}
{{- /* With more, a member that loses its volume would come back with the snapshot's old data. */}}
{{- if ne (int .Values.replicas) 1 }}
{{- fail "restore.snapshot makes one member: set replicas=1, and later upgrade with an empty restore.snapshot.claimName and more replicas" }}
{{- end }}
{{- end }}

{{- range $label, $_ := .Values.podLabels }}
{{- if hasKey (include "raftkv.memberLabels" $ | fromYaml) $label }}
{{- fail (printf "podLabels: the chart finds its pods by %s; leave it out" $label) }}
{{- end }}
{{- end }}

{{- range $flag, $_ := .Values.flags }}
{{- if hasPrefix "-" $flag }}
{{- fail (printf "flags: write %s without the dashes in front" $flag) }}
{{- end }}
{{- if eq $flag "force-new-cluster" }}
{{- fail "flags.force-new-cluster would make each pod a cluster of its own; run raftkvctl recover in one pod instead" }}
{{- end }}
{{- end }}

{{- /* Without a cluster to ask, as in helm template, the hook refuses this instead. */}}
{{- if eq (include "raftkv.addressChange" .) "refused" }}
{{- $was := (lookup "v1" "ConfigMap" .Release.Namespace (print $name "-members")).data.members | splitList "," | first }}
{{- $is := include "raftkv.members" $ | splitList "," | first }}
{{- fail (printf "this would change the members' addresses, from %s to %s. Keep clusterDomain, and keep TLS on or off; or install a new release and copy the data with raftkvctl migrate. A wrong clusterDomain can be corrected while no pod is ready, with replicas unchanged" $was $is) }}
{{- end }}
