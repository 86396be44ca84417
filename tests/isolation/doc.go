// Package isolation checks histories of transactions for snapshot isolation. It knows
// nothing of the client, and the same history always gives the same findings.
//
// [Exact] trusts the timestamps of a history, so it knows the one correct result of every
// read. [Lists] ignores them. It infers dependencies from lists to which transactions
// append, and looks for the cycles that snapshot isolation forbids. The anomalies are
// those of Adya, "Weak Consistency" (1999), and the inference is that of Kingsbury and
// Alvaro, "Elle: Inferring Isolation Anomalies from Experimental Observations" (2020).
//
// Both checks also know locks. A locking read, and every read of a serializable transaction,
// protects its key until the commit, so write skew among such reads is an anomaly. Only Exact
// also finds a key that was inserted into the range of a serializable transaction. A read on a
// follower needs no mark, and a stale read is a read of the past.
//
// Both checks treat an unknown outcome as "maybe": the transaction took effect entirely
// or not at all, at any time after its start.
//
// The small histories in testdata calibrate both checks, and so does a model database
// with planted faults. Package workload records histories with the real client.
package isolation
