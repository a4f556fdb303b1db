# docs/operate/kubernetes.md explains how to install this chart.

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

# The Secret with API tokens. Its key `tokens` has the form of PLIMSOLL_TOKENS. The keys `admin` and `backup` each repeat the secret of a token with that scope.
tokensSecret: plimsoll-tokens

tls:
  # A Secret with ca.pem, node.pem and node.key of `plimsoll tls node`. Without it, cert-manager issues the certificate.
  secret: ""
  # The issuer for cert-manager, with `name` and `kind`. Without it, the chart creates a CA. Any certificate of this issuer can join the cluster.
  issuerRef: {}
  # More names for the certificate of cert-manager, such as that of a load balancer.
  extraNames: []

# Settings of the nodes, as TOML: see docs/reference/settings.md. The chart sets data_dir, the addresses, seed and the certificates.
config: ""
# More environment variables of the nodes, as in a container. Use them for secret settings.
env: []
# A Secret whose keys appear as files in /etc/plimsoll/files, for settings such as git_token_file.
filesSecret: ""

storage:
  size: 10Gi
  # Without it, the default storage class.
  className: ""

service:
  type: ClusterIP
  annotations: {}

backup:
  # s3://bucket/folder, or a folder below /backups. Without it there are no backups.
  destination: ""
  schedule: "17 3 * * *"
  keep: 7
  # For a folder: the PersistentVolumeClaim that is mounted at /backups.
  claim: ""
  # For a bucket: a Secret with AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION, and AWS_ENDPOINT_URL unless it is Amazon S3.
  bucketSecret: ""

# Pod 0 begins a cluster, empty or from `restore`, only while the ConfigMap <name>-bootstrap allows it. <name> is the name of the
# release, with -plimsoll appended unless it contains plimsoll. With `auto`, hooks of Helm create the ConfigMap at the installation, and
# delete it when the ledger is formed. With `manual` you do both: use that with `helm template` and Argo CD.
bootstrap: auto

# Whether `helm upgrade` stops while a pod is down, as it could stop a second voter. It needs `bootstrap: auto`.
upgradeCheck: true

restore:
  # The backups from which a new cluster starts: a `destination` of an earlier one.
  source: ""
  # The name of one backup, from `plimsoll restore SOURCE --list`. The default is the newest.
  backup: ""
  # As in `backup` above.
  claim: ""
  bucketSecret: ""

# DoNotSchedule keeps a pod pending until it can be spread over zones. Use ScheduleAnyway if your machines have no zones.
zoneSpread: DoNotSchedule

# For the pods of the nodes.
resources:
  requests:
    cpu: 250m
    memory: 512Mi
podAnnotations: {}

# For all pods.
nodeSelector: {}
tolerations: []
