# docs/operate/helm.md explains these values.

# 1, 3, 5 or 7 members. Change this with helm upgrade, not with kubectl scale.
replicas: 3
# How long an upgrade tries to add and remove members. Give helm a --timeout of 2 minutes more.
scalingTimeoutSeconds: 120
# The Job that does so. Turn it off only to correct a cluster that is down, and keep replicas as it is.
hook:
  enabled: true
  annotations: {}
  podAnnotations: {}

# Objects are called RELEASE-raftkv. These replace the second part, or all. They can't be changed later.
nameOverride: ""
fullnameOverride: ""

image:
  repository: raftkv
  tag: ""  # default: the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: []  # names

# Part of each member's address, so it can't be changed once the members have met.
clusterDomain: cluster.local

# The service for clients.
service:
  type: ClusterIP  # or NodePort or LoadBalancer
  annotations: {}

# The pods' user and group: a number, or "platform" where that assigns them, as OpenShift does.
userId: 65532

# Each member's volume. Kubernetes refuses to change these later.
storage:
  size: 10Gi
  className: ""  # default: the cluster's

# raftkvd fits its caches to the limit of memory.
resources:
  requests: {cpu: 500m, memory: 2Gi}
  limits: {memory: 2Gi}

# Keeps members apart: required, preferred or none.
antiAffinity: required
topologyKey: kubernetes.io/hostname
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}  # the hook's pod gets them too
# The members' service account. With a web identity, it takes the place of the backup's credentials.
serviceAccountName: ""

# Each secret has tls.crt, tls.key and ca.crt. TLS can't be turned on or off later.
tls:
  # The members' certificate. Setting it turns TLS on.
  secretName: ""
  # Another certificate for the traffic between members. Without requireClientCertificates, its
  # ca.crt must also cover the certificate in secretName.
  peerSecretName: ""
  requireClientCertificates: true
  # A client certificate for the user root, with which upgrades change the members once
  # authentication is on. The other way is rootLoginSecretName.
  rootSecretName: ""

# A secret with the username and password of a user with the role root. Upgrades use it if it exists.
rootLoginSecretName: ""  # default: NAME-root

# The continuous backup. Set claimName or s3.url to turn it on.
backup:
  # A ReadWriteMany claim that all members share, and that the pods' user may write to.
  claimName: ""
  s3:
    url: ""  # s3://BUCKET/PREFIX
    endpoint: ""  # default: Amazon's
    region: ""
    credentialsSecretName: ""  # has AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY
    caSecretName: ""  # has ca.crt, for the endpoint
    # Instead of credentials: an audience mounts a token of the pods' service account. On EKS,
    # serviceAccountName alone is enough.
    webIdentity: {audience: "", roleArn: "", stsEndpoint: ""}
  # Has the entry "key", made with openssl rand -hex 32. It encrypts the backup.
  keySecretName: ""
  # The secret that keySecretName named before, so that the older files can still be read.
  oldKeySecretName: ""

restore:
  # If all volumes are empty, the members restore the backup together. It may stay on.
  ifEmpty: false
  # The other way, for a single replica: fills its empty volume without asking anybody. Turn it off
  # with the next upgrade.
  enabled: false
  # These three choose for one restore. Remove them afterwards.
  to: ""  # a revision or a time; default: the newest moment
  history: ""  # as raftkvctl backup list names it, if the backup has several clusters
  series: ""  # the same, for backups that have no history id
  # Fills the empty volume of a single replica from a snapshot of etcd or raftkv, which is at this path
  # in that claim. Remove it with the next upgrade.
  snapshot: {claimName: "", path: snapshot.db}

# Objects for the Prometheus Operator.
prometheus:
  podMonitor: false
  # The alerts cover every raftkv cluster that Prometheus sees, so turn them on in one release only.
  rules: false
  labels: {}  # by which your Prometheus selects both

# More flags of raftkvd, without the dashes, such as auto-compaction-retention: 12h
flags: {}
