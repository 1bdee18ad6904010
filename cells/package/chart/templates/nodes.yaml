{{- if and .Values.zones (not (include "waggle.database" .)) }}
{{- fail "zones need a replicated store: set settings.postgres.url, settings.mysql.url or settings.cassandra.url" }}
{{- end }}
{{- range .Values.heldZones }}
{{- if not (has . $.Values.zones) }}{{ fail (printf "heldZones names %s, which is not in zones" .) }}{{ end }}
{{- end }}
{{- $scheme := empty .Values.tlsSecret | ternary "HTTP" "HTTPS" }}
{{- range $zone := .Values.zones | default (list "") }}
{{- $name := list $.Release.Name $zone | compact | join "-" }}
{{- if gt (len $name) 52 }}
{{- fail (printf "the StatefulSet's name %s has more than 52 characters: use a shorter release name" $name) }}
{{- end }}
{{- $labels := include "waggle.nodeLabels" $ | fromYaml | merge (dict "waggle/cell" $zone) }}
{{- $machines := deepCopy $.Values.nodeSelector }}
{{- if $zone }}{{ $_ := set $machines "topology.kubernetes.io/zone" $zone }}{{ end }}
{{- $settings := include "waggle.settings" (dict "root" $ "zone" $zone) | fromYaml }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ toJson $labels }}
  {{- with $.Values.statefulSetAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
spec:
  serviceName: {{ $.Release.Name }}-peers
  replicas: {{ empty $zone | ternary 1 $.Values.nodesPerZone }}
  # After a full stop, no node is ready until most nodes run.
  podManagementPolicy: Parallel
  # A node receives its channels once the membership has been stable for 10 s.
  minReadySeconds: 20
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {partition: {{ has $zone $.Values.heldZones | ternary $.Values.nodesPerZone 0 }}}
  selector: {matchLabels: {{ toJson $labels }}}
  template:
    metadata:
      labels: {{ toJson $labels }}
      {{- with $.Values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      nodeSelector: {{ toJson $machines }}
      {{- with include "waggle.serviceAccount" $ }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      terminationGracePeriodSeconds: {{ $.Values.terminationGracePeriodSeconds }}
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {{ toJson $labels }}}
      {{- include "waggle.pod" $ | nindent 6 }}
        {{- if $zone }}
        - {name: credentials, secret: {secretName: {{ $name }}-credentials, defaultMode: 0440}}
        {{- end }}
        {{- with $.Values.tlsSecret }}
        - {name: tls, secret: {secretName: {{ quote . }}, defaultMode: 0440}}
        {{- end }}
      containers:
        - name: waggle
          args: [serve]
          ports:
            - {name: clients, containerPort: 8065}
            - {name: metrics, containerPort: 9165}
          # A start may migrate the embedded store, so it gets an hour.
          startupProbe:
            httpGet: {path: /healthz, port: clients, scheme: {{ $scheme }}}
            periodSeconds: 2
            failureThreshold: 1800
          livenessProbe:
            httpGet: {path: /healthz, port: clients, scheme: {{ $scheme }}}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: clients, scheme: {{ $scheme }}}
            periodSeconds: 2
            timeoutSeconds: 2
          # The Service stops sending clients during this pause. SIGTERM then drains the sessions and channels.
          lifecycle: {preStop: {sleep: {seconds: 5}}}
          {{- include "waggle.container" (dict "root" $ "settings" $settings) | nindent 10 }}
            - {name: data, mountPath: /var/lib/waggle}
            {{- if $zone }}
            - {name: credentials, mountPath: /etc/waggle/credentials, readOnly: true}
            {{- end }}
            {{- if $.Values.tlsSecret }}
            - {name: tls, mountPath: /etc/waggle/tls, readOnly: true}
            {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: {{ quote $.Values.storage.size }}}}
        {{- with $.Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
{{- end }}
