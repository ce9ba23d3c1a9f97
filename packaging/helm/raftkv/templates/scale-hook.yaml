{{- $name := include "raftkv.name" . }}
{{- $hook := .Values.hook | default dict }}
{{- /* Members that have never met can't answer. */}}
{{- $when := eq (include "raftkv.addressChange" .) "unready" | ternary "pre-rollback" "pre-upgrade,pre-rollback" }}
{{- $annotations := dict "helm.sh/hook" $when "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- if dig "enabled" true $hook }}
# Changes the membership before the StatefulSet changes: members leave while their pods still run and
# vote, and new ones are learners by the time their pods start. If this fails, Helm changes nothing.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-scale
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "raftkv.labels" . | nindent 4 }}
  annotations: {{- mergeOverwrite $annotations ($hook.annotations | default dict) | toYaml | nindent 4 }}
spec:
  backoffLimit: 0
  # A pod that is scheduled late must not remove members after Helm has given up.
  activeDeadlineSeconds: {{ add .Values.scalingTimeoutSeconds 120 }}
  template:
    metadata:
      labels:
        {{- include "raftkv.releaseLabels" . | nindent 8 }}
        app.kubernetes.io/component: scale
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- with $hook.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "raftkv.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: scale
          {{- include "raftkv.container" . | nindent 10 }}
          command: [raftkvctl]
          args:
            - member
            - set
            - {{ include "raftkv.members" . | quote }}
            - --yes
            - --timeout={{ int .Values.scalingTimeoutSeconds }}s
            - --command-timeout=15s
          env:
            - {name: RAFTKVCTL_ENDPOINTS, value: {{ include "raftkv.endpoints" . | quote }}}
            {{- if .Release.IsInstall }}
            # Tools that only render the chart, such as Argo CD, run the hook before the first installation too.
            - {name: RAFTKVCTL_ONLY_IF_EXISTS, value: /etc/raftkv/installed/members}
            {{- end }}
            {{- include "raftkv.clientVariables" . | nindent 12 }}
            {{- /* Optional, so that a rollback to before authentication was turned on can log in too. */}}
            {{- range $variable, $key := dict "RAFTKVCTL_USER" "username" "RAFTKVCTL_PASSWORD" "password" }}
            - name: {{ $variable }}
              valueFrom:
                secretKeyRef:
                  name: {{ $.Values.rootLoginSecretName | default (print $name "-root") | quote }}
                  key: {{ $key }}
                  optional: true
            {{- end }}
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 256Mi}
          volumeMounts:
            - {name: installed, mountPath: /etc/raftkv/installed, readOnly: true}
            {{- if .Values.tls.secretName }}
            - {name: tls, mountPath: /etc/raftkv/tls, readOnly: true}
            {{- end }}
      volumes:
        - {name: installed, configMap: {name: {{ $name }}-members, optional: true}}
        {{- with .Values.tls.rootSecretName | default .Values.tls.secretName }}
        - {name: tls, secret: {secretName: {{ quote . }}, optional: true, defaultMode: 288}}  # 0440
        {{- end }}
{{- end }}
