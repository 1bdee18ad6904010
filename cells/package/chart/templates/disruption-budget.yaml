{{- if .Values.zones }}
# One budget covers all zones, because a takeover needs a majority of the whole cluster.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
spec:
  maxUnavailable: 1
  # The pods of a drained zone are not ready, and must not block its maintenance.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "waggle.nodeLabels" . | nindent 6 }}
{{- end }}
