{{- $name := include "raftkv.name" . }}
{{- $backup := .Values.backup }}
{{- $snapshot := .Values.restore.snapshot | default dict }}
{{- $secrets := include "raftkv.secrets" . | fromYaml -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "raftkv.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ $name }}-members
  # The first start needs all members at once. Updates still go one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "raftkv.memberLabels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "raftkv.memberLabels" . | nindent 8 }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "raftkv.pod" . | nindent 6 }}
      {{- with .Values.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      {{- $apart := dict "topologyKey" .Values.topologyKey "labelSelector" (dict "matchLabels" (include "raftkv.memberLabels" . | fromYaml)) }}
      {{- if eq .Values.antiAffinity "required" }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $apart }}]
      {{- else if eq .Values.antiAffinity "preferred" }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - {weight: 100, podAffinityTerm: {{ toJson $apart }}}
      {{- end }}
      {{- if .Values.restore.enabled }}
      initContainers:
        - name: restore
          {{- include "raftkv.memberContainer" . | nindent 10 }}
          command: [raftkvctl, backup, restore]
          args: {{- include "raftkv.restoreArguments" . | nindent 12 }}
      {{- else if $snapshot.claimName }}
      initContainers:
        - name: restore
          {{- include "raftkv.memberContainer" . | nindent 10 }}
          command: [raftkvctl, snapshot, restore]
          args:
            - {{ print "/snapshot/" ($snapshot.path | default "snapshot.db") | quote }}
            - --keep-existing
            - --initial-cluster-token=restored-$(POD_UID)
            {{- range $flag, $value := pick (include "raftkv.flags" . | fromYaml) "name" "data-dir" "initial-advertise-peer-urls" }}
            - {{ include "raftkv.argument" (list $flag $value) }}
            {{- end }}
      {{- end }}
      containers:
        - name: raftkv
          {{- include "raftkv.memberContainer" . | nindent 10 }}
          command: [raftkvd]
          args: {{- include "raftkv.arguments" . | trim | nindent 12 }}
          ports:
            - {name: client, containerPort: 2379}
            - {name: peer, containerPort: 2380}
            - {name: metrics, containerPort: 2381}
          # The port is closed while a pod waits for the others, or reads all its data after a crash.
          # With restore.ifEmpty an empty pod answers, so a restore may take as long as it needs.
          startupProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 1800
          # Needs no majority. A member that heals closes the port too, so this is patient.
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          # Only a voter that has caught up is ready, so updates and evictions wait for that.
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 3
      {{- if or $snapshot.claimName $backup.claimName ($backup.s3.webIdentity).audience (values $secrets | compact) }}
      volumes:
        {{- with $snapshot.claimName }}
        - {name: snapshot, persistentVolumeClaim: {claimName: {{ quote . }}}}
        {{- end }}
        {{- with $backup.claimName }}
        - {name: backup, persistentVolumeClaim: {claimName: {{ quote . }}}}
        {{- end }}
        {{- with ($backup.s3.webIdentity).audience }}
        - {name: s3-token, projected: {sources: [{serviceAccountToken: {path: token, audience: {{ quote . }}}}]}}
        {{- end }}
        {{- range $volume, $secret := $secrets }}
        {{- if $secret }}
        - {name: {{ $volume }}, secret: {secretName: {{ quote $secret }}, defaultMode: 288}}  # 0440
        {{- end }}
        {{- end }}
      {{- end }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.storage.size }}}
