// Package mvcc defines how transactions are stored in the engine's column families: locks,
// versions, and each transaction's outcome (FORMAT.md).
//
// Writes builds rows; Reader and Cursor read them from one view. All keys are encoded
// (EncodeKey), except a lock's Primary. The package makes no protocol decisions:
// kv/txn/percolator decides whether a lock may be written.
package mvcc
