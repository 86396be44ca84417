// Package txnwire converts between the messages of TiKV's protocol and the requests, results and
// errors of kv/txn.
//
// It is the only place that creates a kvrpcpb.KeyError. Its functions have no state, and the
// messages share their keys and values with the results. Region errors are created in kv/server.
package txnwire
