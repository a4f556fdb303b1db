# docs/operate/kubernetes.md explains how to install this chart, and docs/operate/regions.md how to join several Kubernetes clusters.

image:
  # Required: there is no published image. Build deploy/container/Containerfile, and push it to your registry.
  repository: ""
  # The default is the appVersion of the chart.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# From 3 to 10.
replicas: 3

# The region of all pods of this release.
region: ""

# For one store over several Kubernetes clusters, with one release in each.
peers:
  # All nodes reach a pod of this release at <pod>.<domain>:7172. Without it, at a name that only this Kubernetes cluster knows.
  domain: ""
  # HOST:PORT of at least one pod in each other region. The list may include pods of this release.
  seeds: []
  # Whether each pod gets a Service of type LoadBalancer for port 7172, with its name in an annotation for external-dns.
  loadBalancers: false
  # For those Services, or without them for the headless Service <name>-peers.
  annotations: {}

# The Secret with API tokens. Its key `tokens` has the form of PLIMSOLL_TOKENS. The keys `admin` and `backup` each repeat the secret of a token with that scope.
# A token with the scope `tokens` creates and revokes further ones, with `plimsoll tokens`.
tokensSecret: plimsoll-tokens

tls:
  # A Secret with ca.pem, node.pem and node.key of `plimsoll cluster tls node`. Without it, cert-manager issues the certificate.
  secret: ""
  # The issuer for cert-manager, with `name` and `kind`. Without it, the chart creates a CA. Any certificate of this issuer can join the cluster.
  issuerRef: {}
  # More names for the certificate of cert-manager, such as that of a load balancer.
  extraNames: []

# Settings of the nodes, as TOML: see docs/reference/settings.md. The chart sets data_dir, the addresses, seed, bootstrap and the certificates.
config: ""
# More environment variables of the nodes, as in a container. Use them for secret settings.
env: []
# A Secret whose keys appear as files in /etc/plimsoll/files, for settings such as git_token_file.
filesSecret: ""
# Whether the nodes get the token and the CA of their service account, to fetch the keys of the API server for [[issuers]].
serviceAccountToken: false

storage:
  size: 10Gi
  # Without it, the default storage class.
  className: ""

service:
  type: ClusterIP
  annotations: {}

backup:
  # Required, unless this region joins others: s3://bucket/folder, a folder below /backups, or `none` for no backups.
  destination: ""
  schedule: "17 3 * * *"
  # How many backups to keep. The default is the number that the destination was last given, or else 7.
  keep: null
  # For a folder: the PersistentVolumeClaim that is mounted at /backups.
  claim: ""
  # For a bucket: a Secret with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION, and AWS_ENDPOINT_URL unless it is Amazon S3.
  bucketSecret: ""

# Pod 0 begins a cluster, empty or from `restore`, only if it starts while the ConfigMap <name>-bootstrap allows it. <name> is the
# name of the release, with -plimsoll appended unless it contains plimsoll.
#   auto    hooks of Helm create the ConfigMap at the installation, and delete it when the ledger is formed
#   manual  you do both: use that with `helm template` and Argo CD
#   never   the release only joins other regions, and forms no ledger. All its nodes have `bootstrap = false`
# The default is `never` if there are peers.seeds, and otherwise `auto`.
bootstrap: ""

# Whether `helm upgrade` stops while a pod of this release or a voter of any region is down.
upgradeCheck: true

restore:
  # The backups from which a new cluster starts: a `destination` of an earlier one.
  source: ""
  # The name of one backup, from `plimsoll restore SOURCE --list`. The default is the newest.
  backup: ""
  # More options for `plimsoll restore`, such as --skip-unreadable-backups.
  options: []
  # As in `backup` above.
  claim: ""
  bucketSecret: ""

# DoNotSchedule keeps a pod pending until it can be spread over zones. Use ScheduleAnyway if your machines have no zones.
zoneSpread: DoNotSchedule
# With DoNotSchedule: while fewer zones than this have machines, each zone gets only one pod, and the others stay pending.
# The default is 3, but `helm upgrade` adds none to a release that was installed without it. Kubernetes ignores it by default before 1.28.
minDomains: null

# For the pods of the nodes.
resources:
  requests:
    cpu: 250m
    memory: 512Mi

# For the pods of the jobs that form the ledger, check an upgrade, and back up.
jobs:
  # The default is a small request, with the limits of the nodes.
  resources: {}
  # These add to the values below, or override them, for example to keep the sidecar of a service mesh out of jobs.
  podLabels: {}
  podAnnotations: {}

# For all pods, also those of jobs.
podLabels: {}
# Jobs do not get those that begin with prometheus.io/.
podAnnotations: {}
# An existing ServiceAccount. Without it, the default one of the namespace.
serviceAccountName: ""
nodeSelector: {}
tolerations: []
