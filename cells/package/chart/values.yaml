image:
  repository: localhost/waggle
  # Empty: the chart's version.
  tag: ""
  pullSecrets: []

# Required. The URL at which clients reach Waggle.
publicUrl: ""

# Values of the machines' label topology.kubernetes.io/zone. Each becomes a cell and a StatefulSet. This needs
# a database such as settings.postgres.url, settings.files.store and the Secrets of `issue-certificates`.
# Empty: one standalone node.
zones: []
# At least 2, because an upgrade replaces one pod of every zone at the same time.
nodesPerZone: 2
# Zones whose pods an upgrade leaves as they are.
heldZones: []
# Create the schema before the installation, and migrate it after each upgrade that holds no zone.
migrateSchema: true

# Waggle's settings by section, as `waggle config --explain` lists them. They override those of the chart.
# Kubernetes replaces $(POD_IP) and $(POD_NAME) in a value; write $$ for a dollar sign.
settings: {}
# A Secret whose keys become environment variables, such as AWS_ACCESS_KEY_ID or WAGGLE_FILES__CDN_SECRET.
environmentSecret: ""
# A Secret whose keys become files in /etc/waggle/secrets, such as the database's password and CA.
filesSecret: ""
# A Secret of type kubernetes.io/tls with which the nodes serve https. Empty: plain http, for use behind an ingress.
tlsSecret: ""

# The nodes' account, for example for a cloud role. The migration uses it too, unless the chart creates it.
serviceAccount:
  create: false
  # Empty: the release's name with `create`, and otherwise the namespace's default account.
  name: ""
  # These need `create`.
  annotations: {}

# The user and the group of all containers. The group also owns the volumes. auto: the platform assigns the id.
userId: 65532
groupId: 65532

statefulSetAnnotations: {}
# Of the nodes' pods.
podAnnotations: {}
# Of the migration's pod. It does not get podAnnotations, because a sidecar that keeps running would block the Job.
migrationPodAnnotations: {}

# Further volumes and their mounts, in the form of a pod's spec. The nodes and the migration get them.
extraVolumes: []
extraVolumeMounts: []

service:
  type: ClusterIP
  port: 8065
  annotations: {}

# Each node's volume. In a cluster it holds only the search index and the write-behind journal.
storage:
  size: 20Gi
  # Empty: the default class.
  className: ""

# A limit on memory becomes the node's budget. Without one, set node.memory_bytes to the request.
resources:
  requests:
    cpu: 500m
    memory: 1Gi
nodeSelector: {}
tolerations: []
# Must exceed node.drain_timeout_ms by more than the 5 s for which a pod waits before it drains.
terminationGracePeriodSeconds: 50

# A PodMonitor and the alert rules, for the Prometheus Operator.
monitoring:
  enabled: false
  # The labels by which your Prometheus selects both.
  labels: {}
