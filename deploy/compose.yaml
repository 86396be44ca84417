# A cluster for development on one machine; see docs/run/containers.md.
# It has no TLS, so its ports are published only on the loopback interface.
# The servers wait for each other, and may start in any order.
# The profile etcd makes the cluster transactional, and adds etcd's API.
name: flotilla

x-server: &server
  build:
    context: ..
    dockerfile: deploy/Containerfile
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  stop_grace_period: 60s

x-check: &check
  interval: 5s
  timeout: 15s
  start_period: 5m

x-store: &store
  <<: *server
  environment:
    FLOTILLA_SCHEDULER: scheduler:2379
    FLOTILLA_SERVER_ADDR: 0.0.0.0:20160
    FLOTILLA_SERVER_STATUS_ADDR: 0.0.0.0:20180
    FLOTILLA_SERVER_INSECURE: "true"
    FLOTILLA_STORAGE_DATA_DIR: /var/lib/flotilla/store
    FLOTILLA_STORAGE_MEMORY_LIMIT: 1GiB
  healthcheck:
    <<: *check
    test: [CMD, flotilla, ready, store]

services:
  scheduler:
    <<: *server
    command:
      - scheduler
      - --data-dir=/var/lib/flotilla/scheduler
      - --client-urls=http://0.0.0.0:2379
      - --advertise-client-urls=http://scheduler:2379
      - --status-addr=0.0.0.0:2381
      - --set=insecure=true
    volumes: ["scheduler:/var/lib/flotilla"]
    ports: ["127.0.0.1:2379:2379"]
    healthcheck:
      <<: *check
      test: [CMD, flotilla, ready, scheduler]

  store-1:
    <<: *store
    command: [store, "--advertise-addr=store-1:20160"]
    volumes: ["store-1:/var/lib/flotilla"]

  store-2:
    <<: *store
    command: [store, "--advertise-addr=store-2:20160"]
    volumes: ["store-2:/var/lib/flotilla"]

  store-3:
    <<: *store
    command: [store, "--advertise-addr=store-3:20160"]
    volumes: ["store-3:/var/lib/flotilla"]

  gateway: &gateway
    <<: *server
    command:
      - gateway
      - --scheduler=scheduler:2379
      - --addr=0.0.0.0:8379
      - --set=server.insecure=true
    ports: ["127.0.0.1:8379:8379"]
    volumes: ["gateway-tmp:/tmp"] # snapshots of etcd's API are prepared here
    healthcheck:
      <<: *check
      test: [CMD, flotilla, ready, gateway]

  # It creates the keyspace etcd, which also makes a new cluster transactional, and then exits.
  etcd-keyspace:
    <<: *server
    profiles: [etcd]
    command: [app, ensure, "--scheduler=scheduler:2379", '{"name": "etcd", "etcdPort": 8380}']

  # A second gateway, so that the port is published only with the profile.
  etcd:
    <<: *gateway
    profiles: [etcd]
    depends_on:
      etcd-keyspace: {condition: service_completed_successfully}
    ports: ["127.0.0.1:8380:8380"]
    volumes: ["etcd-tmp:/tmp"]

volumes:
  etcd-tmp:
  gateway-tmp:
  scheduler:
  store-1:
  store-2:
  store-3:
