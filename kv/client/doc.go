// Package client is the Go client for a Flotilla cluster.
//
// This program writes and reads a key in the cluster of "flotilla demo":
//
//	func main() {
//		ctx := context.Background()
//		c, err := client.Dial(ctx, []string{"127.0.0.1:2379"}, nil, client.Options{})
//		if err != nil {
//			log.Fatal(err)
//		}
//		defer c.Close()
//
//		if err := c.Put(ctx, []byte("greeting"), []byte("hello")); err != nil {
//			log.Fatal(err)
//		}
//		value, found, err := c.Get(ctx, []byte("greeting"))
//		fmt.Println(string(value), found, err)
//	}
//
// # The calls that an application needs
//
//   - [DialDir] connects to a production cluster, with the client folder from "flotilla app add".
//     [Dial] takes addresses instead. Share one client: it sends concurrent requests in batches.
//   - [Client.Get] reads a key.
//   - [Client.Put] writes a key.
//   - [Client.PutTTL] writes a key that expires.
//   - [Client.Delete] removes a key.
//   - [Client.Scan] reads a range of keys in order, such as those with a [Prefix].
//   - [Client.Update] runs a function in a transaction, and again after a conflict.
//   - [Client.View] reads several keys from one snapshot.
//   - [Client.Watch] follows the changes of a range.
//   - [Client.Txn] has counters and conditional writes.
//
// [Client.UpdateWith] offers pessimistic transactions and snapshot isolation, and [Client.ViewWith]
// reads from followers. The packages tuple and lock, below this one, have ordered keys and distributed locks.
//
// # Errors and retries
//
// A write has one of three outcomes:
//   - No error: the write took effect.
//   - [*OutcomeUnknown]: the write was sent. It may have taken effect, or may do so later.
//   - Any other error: the write had no effect.
//
// The client retries after temporary failures, such as an election, a split or a busy store, until
// the context is done or Options.Budget is spent. With TxOptions.Settle, a transaction also finds out
// an unknown outcome by itself.
//
// These error types, and the errors such as [ErrConflict], have a method Code() string. It returns a
// stable name for logs and metrics, which docs/reference/errors.md explains.
//
// # A pair of sites
//
// A cluster and its standby form a pair. With the client folder of a pair, or with Options.OtherSite,
// the client asks both sites for their roles once a second. It uses the site that serves, and never one
// whose promotion has a lower number than it has seen. During a switch, calls wait.
//
//   - A call that had no effect is repeated at the new site. Update and View call their function again.
//   - An [*OutcomeUnknown] is returned, and the new site cannot settle it.
//   - A transaction from Begin, a view of a chosen time and an iterator that has begun fail with
//     [ErrNotServing]. Timestamps of the old site mean nothing at the new one.
//   - A watch continues with [EventReset], and locks are lost.
//
// If the variable FLOTILLA_REHEARSAL is 1, such a client uses only a site that rehearses a promotion.
//
// # Transactional and raw keys
//
// Clusters and keyspaces have transactional keys unless somebody has chosen raw ones. Each call of
// Get, Put, PutTTL, Delete, BatchGet and the scans is then a transaction, and the first Put or Delete
// makes an undecided cluster transactional. An etcd keyspace rejects these calls.
//
// These calls work on raw keys in a raw cluster, in a keyspace of raw keys or of both kinds, and with
// Options.RawOnly. Raw keys have no versions, and transactions do not see them. With RawOnly, or from
// a method that is only for raw keys, the first write makes an undecided cluster raw. The methods of
// [Client.Txn] always use transactional keys.
//
// The client sends a raw write again only if the previous attempt certainly had no effect. After an
// unknown outcome, the caller decides whether repeating the write is safe. [Client.BatchPut],
// [Client.BatchDelete] and [Client.DeleteRange] consist of several raw writes, so they may have taken
// partial effect after any error.
//
// [Protocol] and [TxOptions] explain how transactions commit.
package client
