apiVersion: v1
kind: Service
metadata:
  name: {{ include "raftkv.name" . }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "raftkv.labels" . | nindent 4 }}
  {{- with (.Values.service).annotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  {{- /* The default is left out, so that an upgrade keeps a type that was set by hand. */}}
  {{- if ne ((.Values.service).type | default "ClusterIP") "ClusterIP" }}
  type: {{ .Values.service.type }}
  {{- end }}
  selector: {{- include "raftkv.memberLabels" . | nindent 4 }}
  ports:
    - {name: client, port: 2379, targetPort: client}
---
# Gives each pod its host name. Members must find each other before they can be ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "raftkv.name" . }}-members
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "raftkv.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "raftkv.memberLabels" . | nindent 4 }}
  ports:
    - {name: client, port: 2379, targetPort: client}
    - {name: peer, port: 2380, targetPort: peer}
