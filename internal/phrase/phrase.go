// Package phrase has the parts of sentences that one package writes and another one recognizes.
//
// TiKV's and PD's protocols, and some of our released routes, report these conditions only as text.
// The writer and the reader use the same constant, so the rest of the sentence can be reworded.
// Most constants cannot change, because released servers send them and released clients match them.
//
// For a new condition, prefer a field or a type of error.
package phrase

import "fmt"

// These are in the errors of stores.
const (
	TransactionalCluster = "this cluster is transactional: use a transactional client, or another cluster for raw keys"
	RawCluster           = "this cluster holds raw keys: use a raw client, or another cluster for transactions"

	// TransactionalKeyspace follows the name of a keyspace that rejects a raw request.
	TransactionalKeyspace = "is transactional: use a transactional client, or another keyspace for raw keys"

	// ThisCluster begins the detail of a refusal by a cluster that does not serve.
	ThisCluster = "this cluster "

	TooOld       = "is older than the GC safe point"
	DiskFull     = "disk is almost full"
	Undetermined = "outcome undetermined"

	// OtherCluster is in the error for a watch that names another cluster's id.
	OtherCluster = "another cluster"

	// These are TiKV's names for the errors about a pessimistic lock that another client has ended.
	LockNotFound   = "PessimisticLockNotFound"
	LockRolledBack = "PessimisticLockRolledBack"
)

// These are in the errors of schedulers.
const (
	NotStarted = "server not started"
	NotLeader  = "not leader"
	NoLeader   = "no leader"

	// NoMajority follows the name of a member that cannot serve a request of the HTTP API.
	NoMajority = "knows no leader: a majority"

	// Unavailable precedes the cause when a client has found no scheduler that serves it.
	Unavailable = "unavailable: "

	StaleRegion = "region is stale"

	// These are a standby's rejections of its follower. Only 0.6.0 sends and reads them without a reason.
	FollowerSuperseded = "another process has taken the place of this follower"
	FollowerRunning    = "another follower is running"
	BeingPromoted      = "the standby is being promoted"

	// UntilSilent is in the rejection of a store's removal that succeeds once the store counts as lost.
	UntilSilent = "until it has been silent"
)

// These are in the reports of schedulers.
const (
	// The summary of a cluster's health begins with one of these, unless the cluster is starting.
	Healthy = "healthy"
	NotWell = "not well"

	// AdoptsSettings begins the reasons for unconfirmed settings that end without an administrator.
	AdoptsSettings = "the scheduler adopts"

	// The place where a key of the configuration was set begins with one of these, or is a file.
	Flag     = "flag"
	Variable = "environment variable"
)

// HTTPS is in the response to a request without TLS on a port with TLS. net/http and nginx use the
// word too.
const HTTPS = "HTTPS"

// UnknownStore returns PD's error for a store that does not exist.
func UnknownStore(id uint64) string { return fmt.Sprintf("invalid store ID %d, not found", id) }

// Revoked returns the part of an error that names a revoked certificate.
func Revoked(serial string) string { return "certificate " + serial + " is revoked" }
