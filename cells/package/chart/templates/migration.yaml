{{- if and .Values.migrateSchema (dig "cassandra" "url" "" .Values.settings) (not .Values.heldZones) }}
# The command refuses while a node of an older release is connected, and is then retried.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-migrate
  annotations:
    helm.sh/hook: pre-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 8
  template:
    spec:
      restartPolicy: Never
      nodeSelector: {{ toJson .Values.nodeSelector }}
      {{- include "waggle.pod" . | nindent 6 }}
      containers:
        - name: migrate
          args: [admin, store, migrate]
          {{- include "waggle.container" (dict "root" . "settings" (dict)) | nindent 10 }}
{{- end }}
