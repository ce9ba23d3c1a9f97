{{- $labels := merge (include "raftkv.labels" . | fromYaml) .Values.prometheus.labels }}
{{- if .Values.prometheus.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  # The alerts look for "raftkv" in the job's name, which comes from this one.
  name: {{ include "raftkv.name" . }}{{ if not (include "raftkv.name" . | contains "raftkv") }}-raftkv{{ end }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ toJson $labels }}
spec:
  selector:
    matchLabels: {{- include "raftkv.memberLabels" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      # A pod's address changes whenever it is made again, and says nothing in an alert.
      relabelings:
        - {action: replace, sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
{{- end }}
{{- if .Values.prometheus.rules }}
{{- /* The file is a link to config/monitoring/alerts.yml, and helm package puts a copy in its place. */}}
{{- $groups := get (.Files.Get "files/alerts.yml" | fromYaml) "groups" }}
{{- if not $groups }}
{{- fail "files/alerts.yml has no alerts; copy config/monitoring/alerts.yml of raftkv's source there" }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "raftkv.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{ toJson $labels }}
spec:
  groups: {{- toYaml $groups | nindent 4 }}
{{- end }}
