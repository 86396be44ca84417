// Command bench measures a cluster against a three-process etcd in the same run. It only
// reports; the results are in docs/reference/performance.md and in RESULTS.md.
//
// The default is an overview in two parts, among which -parts selects: production and engines. The
// subcommands etcd and etcd-large also use the production cluster.
//
// # Turns
//
// In the overview and in the subcommand etcd, only the measured side runs. A turn starts a new cluster,
// fills it, runs each load once, and then ends the cluster and deletes its files. The sides take such
// turns, A B A B, and a figure is the median of the ratios of three pairs. A side is not frozen instead,
// because it would come back with expired leases and elections, and remember failures for a minute.
//
// A run begins when the side's servers have used less than 0.4 cores for 200 ms, and after a fill for
// 1.6 s. A warm-up with the same load directly precedes most runs, so that a run includes as many folds
// as it leaves behind. Compactions that come later do not count for either side; the subcommand
// sustained includes them. The machine's speed drifts between turns, so a single pair can be a third
// above or below the median. To tell a small difference from noise, select few loads and raise -pairs.
// The report warns if other programs have taken CPU during a run.
//
// # The production cluster
//
// Our side is what `flotilla init` writes for three loopback addresses (Linux only): TLS,
// permissions, pebble, and three each of schedulers, stores and gateways. Only balancing and splits
// by load are off. The load has the certificate of an application. Before each load of the subcommand
// etcd, and after each fill, the first host leads the journal, and the second host leads the schedulers.
// With 0.6.0, the gateway that the load would choose is the sequencer.
//
// Each host is one process, whose whole CPU the reports show as the stores'. -separate-roles gives
// each role its own process and column.
//
// etcd has its defaults, with the settings that its manual advises: TLS with client certificates, a
// separate port for HTTP, so that gRPC bypasses net/http, and a quota of 8 GiB. It has no users and no
// compaction, each of which would cost it time. For etcd's API, each side gets one client with a
// connection to each of the three endpoints. More clients make neither side faster, which -clients shows.
//
// The part production measures 1, 16 and 256 concurrent clients. The keyspace of our own
// API has the highest number of -regions, and that of etcd's API has one, as it is created.
//
// The backup job runs only in its own row, which compares puts with and without the job. Its runs take
// twice -duration, and each includes a layer. So the job has its usual interval only with -duration 5s
// or more.
//
// # Charts
//
// The part production and the subcommands sustained and zones save the data of their charts with
// -csv. The subcommand plots (`make plots`) draws the manual's charts from the files in the directory
// results, without measuring. A test checks that the committed charts match those files. pauses.csv
// is copied from the table that `make campaign NAME=year` prints. RESULTS.md has the commands for
// all four.
//
// # The engines
//
// Both sides run as separate processes with their default settings: a scheduler and three
// stores, and three members of embedded etcd (this command, as `bench etcdnode`). They
// share the machine, the file system, GOMAXPROCS, the keys and the load, which this
// process sends to the leader. For each kind of load, etcd gets the best of 1, 4 and 16
// connections. After each run of puts, the acknowledged writes are read back. We run one cluster
// for each number of regions, with the leaders spread evenly and balancing off. A figure is the
// median of three pairs of runs.
//
// The part engines has 256 regions and 256 operations in flight: transactions, and then
// raw keys. Each transactional get takes its own timestamp. workloads.go has the requests of both
// sides, -rows selects among them, and -chart draws the result. The tables are in Markdown.
//
// With -ops, all clusters stay up, and single runs alternate. A cluster that waits is idle, but takes
// some CPU from the other. That favours the side that needs more of it, which is ours.
//
// With -ops put,get it measures raw keys with several numbers of regions and of requests in flight.
// Gets are measured right after a run of puts, and after a rest.
//
// With -ops ycsb, the load is the unmodified go-ycsb, with one connection to each store or to
// etcd's leader.
//
// With -ops gateway, puts and gets go over HTTP; RESULTS.md#over-http has the method.
//
// With -ops txn it measures the figures of transactions instead, each against the raw
// cluster, etcd or another load of transactions. Commits include their timestamps; reads
// and scans share one. Scans count per key, and so does a transaction of three keys against
// raw puts. etcd puts the three keys in one Txn. Neither side reads them.
//
// With -against, the other side is a cluster of another binary, such as that of the last release,
// and both get the same loads. This shows smaller changes than two runs against etcd do. To tell a
// difference from noise, raise -pairs, and repeat the run with the binaries swapped. Both sides use
// the client that is compiled into this command, so only the servers differ. With -ops, both clusters
// are filled at once, and wait for -rest before the first run. The overview keeps etcd as a third
// side, unless -etcd=false.
//
// CPU is the user and system time of all processes, including the load, per answered
// operation. The result is a table of medians and, with -o, JSON. With -profiles, each figure
// gets a directory with the CPU profiles of all processes.
//
// # Zones
//
// The subcommand zones puts a store and a scheduler, or a member of etcd, into each of three zones.
// All traffic passes proxies in this process. They delay it between different zones, without jitter,
// loss or a limit on bandwidth. The client is in the zone that leader-zones prefers, and at etcd's
// leader. A further cluster has no preference: its leaders are spread evenly, and the scheduler's is
// in another zone than the client. The sides take turns, with one connection to each server.
//
// Timers and proxies add to the delay, so the report includes the round trip that a probe has seen.
// The command fails if the probe or any write is faster than the delay allows, or if a leader is in
// the wrong zone after a run.
//
// # More stores
//
// One machine cannot show the rate of many, so the subcommand scale measures the CPU that the busiest
// store spends for each operation of the cluster. With four times as many stores, that should be a
// quarter. Clusters of all sizes take turns. Each has 100 regions from `flotilla region presplit`,
// with balancing on, and gets 85 operations in flight for each store from `flotilla bench`. The keys
// of a transaction are random, so a larger cluster also has more conflicts. The report states the
// assumptions of this model.
//
// # Sustained writes
//
// The subcommand sustained measures the rate while a cluster fills. Each side runs alone,
// for ten minutes per value size. Every second put adds a key until a replica holds
// -data; the others overwrite. A Flotilla side then gets a fixed load of half its rate,
// and latencies count from the time a put was due. etcd keeps one minute of history.
//
// By default the keys are raw, and neither side has TLS. With -production, our side is the production
// cluster with all its defaults, including balancing and splits by load, but without the backup job.
// Each put is a write-only transaction of the native API, in a new keyspace. etcd then has TLS.
//
// A shared machine changes its speed from minute to minute, and with it the ratio of the
// last minute to the first. So the filled cluster then takes turns of two seconds with an
// empty one, for a minute each: "filled/empty" is the ratio of their rates.
//
// Each minute's row shows the longest time without a response, a store's anonymous
// memory, and the bytes that the disk wrote per byte put. The disk's counters include all
// processes, so nothing else may run on the machine. A probe syncs one block fifty times
// a second; "disk stalled" is the total time of its syncs that took more than 50 ms. If that
// exceeds 1 % of a load's time, or one sync takes a second, the report warns against quoting the run
// and marks its ratios. The probe cannot tell whether the side's own writes have caused the stall.
//
// # Large stores
//
// The subcommand large fills one store. At a tenth of the size and at the full size, it
// measures a start after kill -9, a scan, a split, a snapshot and a consistency check.
// The cost per byte should not grow with the store. Before each task the store's files
// are dropped from the page cache, which would hold the small store but not the large
// one. The memory of a restarted store is sampled from the moment at which it serves.
//
// # The API of etcd
//
// The subcommand etcd sends the same requests to the production cluster and to etcd. It prints each
// figure with its goal, and the CPU by role. A missed goal is no error. The gets, puts and updates also
// go to an empty server, for a third of the time: one process of grpc-go with its defaults and etcd's
// TLS, which stores nothing. Its figures are the ceiling for any server on that library. Loads without
// a figure of etcd have their own cluster.
//
// -main selects the loads that the manual's figures come from, which take six minutes. -run selects
// by name:
//
//   - idle is the servers' CPU without requests, after -rest.
//   - one-get, gets-16 and gets have 1, 16 and 256 callers, and so have one-put, puts-16 and puts.
//     In txns, 256 callers check that three keys exist, and put them.
//   - one-update and updates have 1 and 256 callers, which send conditional updates as Kubernetes does.
//     The 1,024 objects have 5 KiB, and resemble JSON.
//   - page reads 1,000 keys from a random one, and counts all that follow. Its figures are per key.
//   - serial-small and serial-large have 64 such callers, with objects of 900 and 10,000 bytes. They
//     report what an update costs the goroutines of which a sequencer has only one. The time comes from
//     flotilla_sequencer_busy_seconds_total, and the CPU from a profile of the sequencer's host.
//   - kubernetes is the load of the subcommand etcd-nodes for 1,000 nodes, with only one stored pod for
//     each, and without a restart or a compaction.
//   - locks has 64 sessions, each of which locks and unlocks its own mutex.
//   - open-watches opens 1,000 watches at each endpoint, one after the other, without any writes.
//   - resume-watches opens 1,000 watches of one client from a past revision, beside 200 puts a
//     second, and waits for the event that each has missed.
//   - The loads that begin with single use one endpoint, on the host that leads. So do
//     event-here and event-elsewhere, which time a put until its event, there or at another endpoint.
//   - backup compares the puts of 256 callers with and without the backup job.
//   - renewals keeps 10,000 leases of ten seconds alive from 30 clients, for seven times -duration.
//     If a side loses leases, its CPU includes their expiry, so repeat the run with fewer -leases.
//   - revocations revokes 10,000 leases without keys, from 256 callers.
//   - first-write times a put after -rest. It waits up to half as long again for the journal's region
//     to hibernate, and reports whether it did.
//   - host-stops, host-dies and host-freezes send SIGTERM, SIGKILL and SIGSTOP to the servers of the host
//     that leads the journal. Each other host has a caller, and the figure is the longest time between two
//     of its successes.
//   - list-pages, list-keys and list-count read 10,000 objects of 2 to 8 KiB that resemble JSON: in
//     pages of 500, without values, or only their number. The figures are per list.
//   - large-updates has 64 callers, which send 8,000 conditional updates of 1,024 such objects. Its
//     bytes include half of -rest after each run. Those of the disk include all other processes.
//   - old-unchanged and old-changed get a key at a random revision among 8,000 such updates: a small
//     key that none of them has changed, or one of the objects.
//   - queue-head and the loads that begin with aged use our transactional API. They compare two
//     keyspaces with the same live keys, of which one has history. Both share the stores' engines.
//     queue-head finds the item that follows 50,000 deleted ones, after a warm-up.
//   - aged-gets, aged-scans and aged-puts have 64 callers and 10,000 keys. Each key has 20 versions,
//     and ten deleted keys follow it. A scan returns ten keys. The puts come last, because they also
//     age the fresh keyspace.
//   - idle-keyspaces lets all gateways serve 200 keyspaces, with one watch in each keyspace.
//   - The loads that begin with neighbour have their own cluster, and use one gateway. An ordinary
//     application sends 100 requests a second: puts and gets of 10 KiB, ranges of 100 keys, and new
//     connections. A second application, in another process, leaks clients with a watch each, freezes
//     2,000 watchers of a value of 1 MiB that changes every second, or lists 32 MiB with 64 callers.
//     In the other turns it is paused, and a process that only computes keeps as many cores busy. In
//     the loads that end with page, a third application lists 512 values of 1 MiB in one request.
//   - The loads that begin with distant have their own clusters. Proxies add a round trip of 4 ms
//     between the servers of different hosts, including the gateways. Clients reach every endpoint
//     directly. The proxies' CPU counts as the client's. Our traffic within a host passes them too,
//     without a delay. These clusters have 10,000 keys. distant-single-puts-16 uses the endpoint of
//     the host that leads, and distant-follower-puts-16 that of a host that leads nothing.
//
// The subcommand etcd-steady updates keys, renews leases and lets others expire, at fixed rates and
// under a watch. Only the gateway compacts. The command fails if the peak of disk space or anonymous
// memory in the last third of the run is more than a fifth above that of the second third.
//
// # The largest Kubernetes
//
// The subcommand etcd-nodes replays the requests of a Kubernetes cluster. The package internal/kubeload
// describes them, and says which of their figures are assumptions. Our side is the production cluster with
// all its defaults and its backup job. etcd has TLS and a quota of 32 GiB. Each trial starts a new
// cluster, which runs alone. After a tenth of the trial, one API server restarts and lists everything.
// After three quarters, all history but that of the last seconds is compacted.
//
// A side serves a cluster if the p99 of its writes and of their events is below 100 ms, and it has no
// backlog at the end: the watches have all events within two seconds, no event has outlived its lease by
// a minute, and our backup is at most 30 seconds old. A trial ends early when too many requests were
// slow. A wrong value is an error, and a trial that succeeds ends with a comparison of all keys.
//
// Each side begins at -nodes, and goes up or down by -step until it has both served a cluster and
// failed. So the result is exact to that step, and rests on one trial of each size.
//
// # Large amounts of data
//
// The subcommand etcd-large runs the production cluster with all its defaults and its backup job,
// beside three members of etcd with TLS and a quota of 32 GiB. No server inherits GOGC or GOMEMLIMIT.
// Each state has its own clusters. -states selects among them, and -scale shrinks them:
//
//   - objects has 400,000 objects of 2 to 8 KiB, which are 2 GiB and compress to about a third.
//   - limited has the same objects. Each host's server has a cgroup of 1 GiB,
//     including the page cache, and each member of etcd has such a cgroup. The backup job is outside.
//     The servers derive their limits from the cgroup. A killed server is restarted after a second.
//     The cgroups are created below that of this process. Without the permission, the state is left
//     out with a note. With version 2 of cgroups, this process must be alone in its cgroup.
//   - beyond has 1,600,000 such objects, and no etcd. It needs about 52 GiB of free disk space.
//   - keys has ten million keys with values of 100 bytes. native has the same keys in Flotilla's own
//     API, and is compared with etcd's figures in the state keys.
//   - pods has 150,000 pods of 2 to 8 KiB, and needs kube-apiserver in PATH.
//
// -tasks selects among the tasks. Every state begins with load, and reports memory and disk space
// after that and again before restart. Memory is anonymous memory, so it excludes the database file
// that etcd maps. CPU is that of the servers, without the load's. The sides take turns in each task.
// The run fails if a store takes more disk space than the rule in docs/run/settings.md plans.
//
//   - load writes 100 keys in a transaction, from four callers, through the first endpoint.
//   - count counts all keys, and page reads the first 500 of a range with a new end. A run sends one
//     request to each endpoint, after all endpoints have served such a request. first-count and
//     first-page time a single request, each at an endpoint that has not read a range before.
//   - keys lists all keys in one response, and list reads all objects in pages of 10,000. With ten
//     million keys, both use pages of 100,000. These reads and the four above run beside 100 updates
//     a second, whose CPU counts too.
//   - gets and updates have 64 callers and uniformly random keys. An update compares the key's
//     revision, as Kubernetes does. In the state native it reads and writes in a transaction.
//   - restart is the time from the start of all servers after kill -9 until a write succeeds.
//   - backup, replace, restore and import belong to the states objects and beyond, and run without
//     the backup job. replace loses a host beside 100 updates a second and the load of a Kubernetes
//     of the size -nodes, and ends when the cluster would survive another loss.
//     restore and import each fill a new cluster, after the source has
//     been deleted. The snapshot comes from etcd if that runs, and otherwise from a gateway. The
//     last three tasks end with a comparison of every key and value with its last acknowledged write.
//   - apiserver is the time from the start of kube-apiserver until it is ready and serves the pods
//     from its cache. The pods are copies of seven that it has stored.
//
// A failed request is repeated for three minutes. If etcd cannot run in a state or fails in a task,
// the report says so and the run goes on. A failure of Flotilla makes the command fail at its end,
// and a missed goal does not.
//
// -o saves the figures after each task. A later run with the same file adds its own, and finds there
// the figures of the states that it is compared with. -before names such a file of an earlier binary.
// To tune one task, select it and give the earlier binary as -against, which replaces etcd.
//
// # Backups and imports
//
// The subcommand backup times whole commands, from their start. Its rates come from a raw and a
// transactional cluster with three stores, 16 regions, and a million values of 128 bytes that do not
// compress. Runs alternate, each after the clusters have come to rest. A backup is compared with the
// faster of 4 and 16 concurrent scans. A restore includes its final check, and an import reads a CSV
// file with the keys in random order; both are compared with 256 concurrent raw puts.
//
// It then fills one raw store to each of two sizes, backs it up, and restores it into a new one.
package main
