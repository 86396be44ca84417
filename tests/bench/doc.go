// Command bench measures a cluster against a three-process etcd in the same run.
//
// Both run as separate processes with the defaults they are shipped with: a
// scheduler and three stores on one side, three members of embedded etcd on the
// other (this command again, as `bench etcdnode`). They share the machine, the file
// system, GOMAXPROCS, the keys and the load, which comes from this process and talks
// to the leader. Runs alternate, A B A B, because absolute rates of one binary move
// with the machine while ratios of neighbours hold. etcd gets its best of 1, 4 and
// 16 connections, tried anew for each kind of load. After each run of puts what was
// acknowledged is read back.
//
// With -ops txn a second cluster of ours runs transactions of three keys, and reads and
// scans at one time, against the raw cluster and etcd. The raw cluster puts the same three
// keys at once, so ratios are those of a key; etcd compares and puts them in a Txn. The
// timestamp of a transaction that only reads is not part of a read.
//
// CPU is user and system time of all processes, the load included, for each
// operation that was answered. The result is a table of medians and, with -o, JSON.
//
// The sub-command sustained shows what becomes of the rate when clusters are filled. Each
// side has the machine for itself, for ten minutes with each size of values. Every
// second put writes a new key until a replica holds -data, the others overwrite. After
// that a side of ours gets half of the rate it reached, whatever its answers take: latencies
// count from the time a put was due. etcd keeps a minute of its history. There is a row for
// each minute, with the longest time in which no put was answered, the memory of a store
// that no file backs, and what the disk wrote for each byte put. The disk counts for everybody:
// nothing else may run on the machine. A probe syncs one block fifty times a second; "disk stalled"
// is the sum of its syncs that took more than 50 ms.
//
// The sub-command large fills one store and has it start after a kill -9, scan, split, send a
// snapshot and check its replicas, at a tenth of its size and in full: what each byte costs
// should not grow with what lies around it. Before each task the store's files are dropped from
// the page cache, which would hold the small store and not the large one.
//
// It judges nothing: goals and results are in docs/figures.md.
package main
