// Package testcluster runs a real cluster inside a Go test.
//
//	func TestSurvivesALostLeader(t *testing.T) {
//		cluster := testcluster.Start(t)
//		app := cluster.App("shop")
//		c, key := app.Client(), []byte("greeting")
//		if err := c.Put(t.Context(), key, []byte("hello")); err != nil {
//			t.Fatal(err)
//		}
//		cluster.Kill(app.Leader(key))
//		value, _, err := c.Get(t.Context(), key)
//		if err != nil || string(value) != "hello" {
//			t.Fatalf("got %q, %v", value, err)
//		}
//	}
//
// [Start] runs the production scheduler and stores on free ports of 127.0.0.1, without TLS.
// [Cluster.App] adds a keyspace that behaves like an application's in production. Clusters are
// independent of each other, so their tests may be parallel. When the test ends, the cluster's
// goroutines, ports and files are gone.
//
// [Cluster.Client] works outside keyspaces, and any TiKV client can connect to [Cluster.Endpoint].
// There the first write makes the cluster transactional, unless it is that of a raw client. The
// option [Raw] chooses raw keys from the start.
//
// For TiKV's Go client, require github.com/tikv/client-go/v2@v2.0.8-0.20260803075849-c3b50791b9fb.
// Version 2.0.7 does not compile in a module that requires Flotilla, which raises the version of
// kvproto. Test a program that needs 2.0.7 against flotilla dev.
//
// # Faults
//
// [Cluster.Kill] and [Cluster.Restart] stop and start a store or the scheduler.
// [Cluster.Partition] and [Cluster.Heal] cut and restore the connections between them.
// [Cluster.Advance] moves the clock. To aim a fault, [App.Split] puts keys into different regions,
// and [App.Leader] finds the store that serves a key. Outside keyspaces, [Cluster.SplitTxn],
// [Cluster.SplitRaw] and [Cluster.Leader] do that. The scheduler does not balance, so a leader
// changes only after a fault.
//
// # Garbage collection
//
// Old versions are collected as in production, three hours after they were replaced. To see a
// reader refused, call Advance or set [GCLifeTime]. [Cluster.RunGC] runs a round at once.
//
// # Storage
//
// By default the stores keep their Raft logs, snapshots and data (pebble) in memory, where
// they survive Kill and Restart. A temporary directory holds a few small files of each store, and
// the scheduler's etcd, which does not sync. [OnDisk] puts everything there, with all syncs.
//
// # Differences from production
//
// Raft's time-outs are halved, so an election takes 0.5 to 1 second. The scheduler reserves
// timestamps for 0.1 seconds, not 3, so they do not jump when it restarts. Stores keep no disk
// space in reserve, and ask for the safe point every 0.2 seconds.
//
// # Failures
//
// The methods return no errors. Misuse, or a wait of more than a minute, ends the test with
// t.Fatal; so call them from the goroutine of the test that started the cluster. A fatal error of
// a store or the scheduler fails the test too. A failed test prints the end of the cluster's log.
package testcluster
