// Command bench measures a cluster against a three-process etcd in the same run. It only
// reports; the results are in docs/reference/performance.md.
//
// Both sides run as separate processes with their default settings: a scheduler and three
// stores, and three members of embedded etcd (this command, as `bench etcdnode`). They
// share the machine, the file system, GOMAXPROCS, the keys and the load, which this
// process sends to the leader. Runs alternate, A B A B, because absolute rates drift
// while the ratio of adjacent runs is stable. For each kind of load, etcd gets the best
// of 1, 4 and 16 connections. After each run of puts, the acknowledged writes are read
// back. We run one cluster for each number of regions, with the leaders spread evenly and balancing
// off. A figure is the median of three pairs of three seconds. A single pair can be a third above
// or below it. Gets are measured right after a run of puts, and after a rest. A cluster that waits
// for its turn is idle, so its engine may have compacted the rows of the first fill by then.
//
// With -ops ycsb, the load is the unmodified go-ycsb, with one connection to each store or to
// etcd's leader.
//
// With -ops gateway, puts and gets go over HTTP; docs/reference/performance.md#over-http has the method.
//
// With -ops txn it measures the figures of transactions instead, each against the raw
// cluster, etcd or another load of transactions. Commits include their timestamps; reads
// and scans share one. Scans count per key, and so does a transaction of three keys against
// raw puts. etcd compares and puts the three keys in a Txn.
//
// With -against, the other side is a cluster of another binary, such as that of the last release,
// and both get the same loads. This shows smaller changes than two runs against etcd do. What a
// cluster does in the background during the other's turn does not count as its CPU. Both clusters
// are filled at once, and wait for -rest before the first run. To tell a difference from noise,
// raise -pairs, and repeat the run with the binaries swapped.
//
// CPU is the user and system time of all processes, including the load, per answered
// operation. The result is a table of medians and, with -o, JSON. With -profiles, each figure
// gets a directory with the CPU profiles of all processes.
//
// # Sustained writes
//
// The subcommand sustained measures the rate while a cluster fills. Each side runs alone,
// for ten minutes per value size. Every second put adds a key until a replica holds
// -data; the others overwrite. A Flotilla side then gets a fixed load of half its rate,
// and latencies count from the time a put was due. etcd keeps one minute of history.
//
// A shared machine changes its speed from minute to minute, and with it the ratio of the
// last minute to the first. So the filled cluster then takes turns of two seconds with an
// empty one, for a minute each: "filled/empty" is the ratio of their rates.
//
// Each minute's row shows the longest time without a response, a store's anonymous
// memory, and the bytes that the disk wrote per byte put. The disk's counters include all
// processes, so nothing else may run on the machine. A probe syncs one block fifty times
// a second; "disk stalled" is the total time of its syncs that took more than 50 ms.
//
// # Large stores
//
// The subcommand large fills one store. At a tenth of the size and at the full size, it
// measures a start after kill -9, a scan, a split, a snapshot and a consistency check.
// The cost per byte should not grow with the store. Before each task the store's files
// are dropped from the page cache, which would hold the small store but not the large
// one. The memory of a restarted store is sampled from the moment at which it serves.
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
