# The values from which deploy/kubernetes is generated. They keep what its first release has set:
# the stores choose their engine, and the schedulers have no section new-cluster.
image: localhost/flotilla:dev
scheduler:
  settings: null
store:
  engine: ""
