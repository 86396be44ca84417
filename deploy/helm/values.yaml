# One cluster, in a namespace of its own. See docs/run/kubernetes.md.

# The name that flotilla status, the console and the commands' questions show. It has up to 128 letters,
# digits and the characters ._-/. Empty means the namespace.
clusterName: ""
# For a parent chart, whose dependency on this one has "condition: flotilla.enabled".
enabled: true

# The image that you have built from deploy/Containerfile, with a tag or a digest.
image: ""
# The names of Secrets for its registry.
imagePullSecrets: []

# Each application is a user with a permission on a keyspace:
#
#   - name: shop          # gets the new keyspace shop
#   - name: reports
#     keyspace: shop      # shares an existing keyspace
#     readOnly: true
#   - name: kube
#     etcdPort: 8380      # gets an etcd keyspace, on this port of the Service
applications: []

# Without an issuer, you create the Secrets with the certificates yourself.
certManager:
  # Such as {name: flotilla, kind: Issuer}. It must fill in ca.crt, as an issuer of the type CA does.
  issuerRef: {}
  # Further DNS names of the gateways, such as that of a load balancer.
  gatewayNames: []

# Where schedulers and stores run:
#   zones     on different nodes, spread over zones as far as they have capacity; needs Kubernetes 1.35
#   nodes     on different nodes
#   anywhere  also on one node, which is only for a trial
placement: zones
# These apply to all pods.
nodeSelector: {}
tolerations: []
podAnnotations: {}
podLabels: {}
priorityClassName: ""
# The pods run with the user, group and fsGroup 65532. Set this to false on a platform that assigns a
# user and an fsGroup itself, as OpenShift does.
fixedUser: true

# A rollout waits this long after each pod, until DNS caches have dropped its old address.
minReadySeconds: 35

# In each role, settings has keys of docs/reference/configuration.md, such as log.level: debug.
# storage and storageClass cannot change after the installation. An empty class is the default one.
scheduler:
  cpu: 500m
  memory: 1Gi
  storage: 10Gi
  storageClass: ""
  settings:
    # These apply once, when the three schedulers create the cluster.
    new-cluster.kind: transactional
    new-cluster.permissions: true
    new-cluster.backup-users: backup

store:
  # Remove the stores of the last pods from the cluster before you lower this.
  replicas: 3
  # pebble or badger. A volume keeps its engine. With "", each store uses the one that it finds,
  # and a new store gets pebble.
  engine: pebble
  cpu: "1"
  # The store gets half of this as its storage.memory-limit. The rest is for the page cache.
  # It needs at least 560Mi with pebble, and 960Mi with Badger.
  memory: 4Gi
  storage: 100Gi
  storageClass: ""
  settings: {}

gateway:
  replicas: 2
  cpu: 500m
  # By default a gateway uses three quarters of this, up to 1 GiB. With more memory, also raise the
  # setting gateway.memory-limit.
  memory: 1Gi
  settings: {}

# The cluster has a continuous backup if you set url or claim.
backup:
  # Such as s3://bucket/prefix.
  url: ""
  # An existing PersistentVolumeClaim with the mode ReadWriteMany, in place of url.
  claim: ""
  # A Secret with variables such as AWS_REGION, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  envSecret: ""
  # An existing service account, for a bucket that takes a web identity.
  serviceAccount: ""
  # Public keys of flotilla backup keygen, for which the backups are encrypted. They must be all
  # post-quantum, or all X25519.
  recipients: []
  # Accepts backups without recipients, although the place has encrypted ones, or restore or standby
  # reads such backups.
  unencrypted: false
  # When the backups are pruned and verified, and how many chains stay. A chain begins every week.
  checkSchedule: "30 3 * * *"
  keep: 3
  # A check that has not ended after this long is stopped, so that the next one can start.
  checkDeadlineHours: 23
  cpu: 100m
  memory: 1Gi
  # The volume for the state of an interrupted backup.
  storage: 1Gi
  storageClass: ""

# With url or claim, a Job loads a backup into the new cluster. Remove the value when that is done.
# The Job has the cpu, memory and storageClass of backup.
restore:
  # These four are as under backup, and describe the backups of the earlier cluster.
  url: ""
  claim: ""
  envSecret: ""
  serviceAccount: ""
  # A Secret whose entry backup.key has the secret keys of an encrypted backup.
  identitySecret: ""
  # Further flags of flotilla restore, such as --at=2026-01-31T09:30:00Z.
  flags: []
  # The volume for the state of the restore. It needs twice the size of a chain's changes.
  storage: 10Gi

# With url or claim, a Deployment follows the backups of another cluster. A cluster without keys and
# keyspaces then becomes its standby, and the chart creates no applications in it. Any other cluster
# goes on serving. The value can stay after a promotion. The pod has the cpu and memory of backup.
standby:
  # These four are as under backup, and describe the backups of the other cluster.
  url: ""
  claim: ""
  envSecret: ""
  serviceAccount: ""
  # A Secret whose entry backup.key has the secret keys of encrypted backups.
  identitySecret: ""
  # Further flags of flotilla standby follow, such as --rate-limit=0.
  flags: []

# With this value at both sites, an application's certificate or token works at either. Servers, Jobs
# and administrators stay with their own site.
pair:
  # The CA certificates of both sites, in PEM format. Use --set-file.
  authorities: ""
  # The names, without ports, under which applications reach the other site's gateways.
  gateways: []
  # The other site's schedulers, such as scheduler-0.scheduler.west.svc:2379. Only Go programs call them.
  schedulers: []
