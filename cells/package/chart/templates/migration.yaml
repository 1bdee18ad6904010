{{- if and .Values.migrateSchema (include "waggle.database" .) (not .Values.heldZones) }}
# On Cassandra, the command refuses while a node of an older release is connected, and is then retried.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-migrate
  annotations:
    helm.sh/hook: pre-install,post-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    # Argo CD prefers this to helm.sh/hook. It would run pre-install before every upgrade, while the older nodes are up.
    argocd.argoproj.io/hook: PostSync
spec:
  backoffLimit: 8
  template:
    {{- with .Values.migrationPodAnnotations }}
    metadata: {annotations: {{ toJson . }}}
    {{- end }}
    spec:
      restartPolicy: Never
      {{- /* An account that the chart creates does not exist before the installation. */}}
      {{- $account := .Values.serviceAccount | default dict }}
      {{- if and $account.name (not $account.create) }}
      serviceAccountName: {{ quote $account.name }}
      {{- end }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      {{- include "waggle.pod" . | nindent 6 }}
      containers:
        - name: migrate
          args: [admin, store, migrate]
          {{- include "waggle.container" (dict "root" . "settings" (dict)) | nindent 10 }}
{{- end }}
