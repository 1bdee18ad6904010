apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  annotations: {{ toJson .Values.service.annotations }}
spec:
  type: {{ .Values.service.type }}
  # A standalone node that is not ready, for example with a full disk, still serves reads and deletions.
  publishNotReadyAddresses: {{ empty .Values.zones }}
  selector: {{- include "waggle.nodeLabels" . | nindent 4 }}
  ports: [{name: clients, port: {{ .Values.service.port }}, targetPort: clients}]
---
# Gives each pod a name in DNS. Nodes must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "waggle.nodeLabels" . | nindent 4 }}
  ports:
    - {name: links, port: 7000, protocol: TCP}
    - {name: gossip, port: 7000, protocol: UDP}
