{{/* The labels that select a release's nodes. */}}
{{- define "waggle.nodeLabels" -}}
app.kubernetes.io/name: waggle
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: node
{{- end }}

{{/* The name of the nodes' service account. It is empty for the namespace's default. */}}
{{- define "waggle.serviceAccount" -}}
{{- $account := .Values.serviceAccount | default dict }}
{{- $account.name | default (empty $account.create | ternary "" .Release.Name) }}
{{- end }}

{{/* The URL of the database. It is empty for the embedded store. */}}
{{- define "waggle.database" -}}
{{- $urls := list }}
{{- range list "postgres" "mysql" "cassandra" }}{{ $urls = append $urls (dig . "url" "" $.Values.settings) | compact }}{{ end }}
{{- if gt (len $urls) 1 }}{{ fail "set only one of settings.postgres.url, settings.mysql.url and settings.cassandra.url" }}{{ end }}
{{- join "" $urls }}
{{- end }}

{{/* The fields that the pods of the nodes and of the migration share. `volumes` comes last, to be continued. */}}
{{- define "waggle.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
tolerations: {{ toJson .Values.tolerations }}
securityContext:
  runAsNonRoot: true
  {{- /* `helm upgrade --reuse-values` does not add the defaults of new values. */}}
  {{- range $field, $id := dict "runAsUser" .Values.userId "runAsGroup" .Values.groupId "fsGroup" .Values.groupId }}
  {{- if ne (toString $id) "auto" }}
  {{ $field }}: {{ kindIs "invalid" $id | ternary 65532 $id | int64 }}
  {{- end }}
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
volumes:
  - {name: tmp, emptyDir: {}}
  {{- with .Values.filesSecret }}
  - {name: secrets, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
  {{- end }}
  {{- range .Values.extraVolumes }}
  {{- if has .name (list "tmp" "secrets" "credentials" "tls" "data") }}
  {{- fail (printf "extraVolumes names %s, which is a volume of the chart: choose another name" .name) }}
  {{- end }}
  - {{ toJson . }}
  {{- end }}
{{- end }}

{{/* The same for their containers. Takes the root context and the chart's settings. `volumeMounts` comes last. */}}
{{- define "waggle.container" -}}
{{- $values := .root.Values -}}
image: {{ printf "%s:%s" $values.image.repository ($values.image.tag | default .root.Chart.AppVersion) | quote }}
resources: {{ toJson $values.resources }}
securityContext:
  readOnlyRootFilesystem: true
  allowPrivilegeEscalation: false
  capabilities: {drop: [ALL]}
{{- with $values.environmentSecret }}
envFrom: [{secretRef: {name: {{ quote . }}}}]
{{- end }}
env:
  - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
  - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
  {{- range $section, $settings := mergeOverwrite .settings (deepCopy $values.settings) }}
  {{- range $key, $value := $settings }}
  - name: WAGGLE_{{ upper $section }}__{{ upper $key }}
    value: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }}
  {{- end }}
  {{- end }}
volumeMounts:
  - {name: tmp, mountPath: /tmp}
  {{- if $values.filesSecret }}
  - {name: secrets, mountPath: /etc/waggle/secrets, readOnly: true}
  {{- end }}
  {{- range $values.extraVolumeMounts }}
  - {{ toJson . }}
  {{- end }}
{{- end }}

{{/* The chart's settings for the nodes of a zone. Takes the root context and the zone, which is empty for one node. */}}
{{- define "waggle.settings" -}}
{{- $release := .root.Release.Name -}}
actors:
  public_url: {{ required "set publicUrl to the URL at which clients reach Waggle" .root.Values.publicUrl | quote }}
gateway:
  metrics_listen: "[$(POD_IP)]:9165"
  # Behind a Service or an ingress, many clients share an address.
  handshakes_per_ip_max: 0
  {{- if .root.Values.tlsSecret }}
  tls_cert: /etc/waggle/tls/tls.crt
  tls_key: /etc/waggle/tls/tls.key
  {{- end }}
node:
  name: $(POD_NAME)
  bootstrap: none
{{- if .zone }}
  cell: {{ quote .zone }}
  roles: [gateway, channels]
cluster:
  credentials: /etc/waggle/credentials
  listen: "[$(POD_IP)]:7000"
  seeds:
    {{- range .root.Values.zones }}
    - {{ $release }}-{{ . }}-0.{{ $release }}-peers:7000
    - {{ $release }}-{{ . }}-1.{{ $release }}-peers:7000
    {{- end }}
{{- end }}
{{- end }}
