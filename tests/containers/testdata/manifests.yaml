# The values from which deploy/kubernetes is generated. They keep what its first release has set:
# the stores choose their engine, and a new cluster has no kind and no permissions.
image: localhost/flotilla:dev
scheduler:
  settings: null
store:
  engine: ""
