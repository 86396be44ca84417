// Package txnwire converts the results and errors of kv/txn to the messages of TiKV's protocol.
package txnwire
