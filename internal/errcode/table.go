package errcode

// The codes. [Table] describes them.
const (
	Usage                = "usage"
	InvalidConfig        = "invalid_config"
	InvalidRequest       = "invalid_request"
	NotFound             = "not_found"
	FailedPrecondition   = "failed_precondition"
	NotServing           = "not_serving"
	NotAMember           = "not_a_member"
	PortInUse            = "port_in_use"
	StillRunning         = "still_running"
	Interrupted          = "interrupted"
	PermissionDenied     = "permission_denied"
	WrongDataKind        = "wrong_data_kind"
	OutcomeUnknown       = "outcome_unknown"
	Unavailable          = "unavailable"
	Timeout              = "timeout"
	CertificateRejected  = "certificate_rejected"
	HandshakeFailed      = "handshake_failed"
	InvalidEndpoint      = "invalid_endpoint"
	NotAScheduler        = "not_a_scheduler"
	SchedulerUnreachable = "scheduler_unreachable"
	ClusterMismatch      = "cluster_mismatch"
	DiskFull             = "disk_full"
	WrongDataDir         = "wrong_data_dir"
	AlreadyInUse         = "already_in_use"
	DataDamaged          = "data_damaged"
	BackupDamaged        = "backup_damaged"
	NoRoute              = "no_route"
	WriteConflict        = "write_conflict"
	Deadlock             = "deadlock"
	LockWaitTimeout      = "lock_wait_timeout"
	LockLost             = "lock_lost"
	TooOld               = "too_old"
	Rejected             = "rejected"
	Canceled             = "canceled"
	NoResponse           = "no_response"
	DoneInPart           = "done_in_part"
	Failed               = "failed"
)

// Entry describes a code.
type Entry struct {
	Code    string
	Exit    int
	Status  int    // the HTTP status, or 0 if the HTTP API does not report this code
	Meaning string // in Markdown, for the reference
	Action  string // what the user can do, in Markdown
}

// Table lists all codes, in the order in which they decide if an error contains several. The last
// one is for errors without a code.
var Table = []Entry{
	{Usage, ExitUsage, 0,
		"The command line or a transaction script is invalid.",
		"Run the command with `--help`."},
	{InvalidConfig, ExitUsage, 0,
		"A setting is invalid, or a certificate file cannot be used.",
		"Correct the key or the file that the message names."},
	{InvalidRequest, ExitFailed, 400,
		"The server finds the request malformed, or a value in it invalid.",
		"Correct the request. A command that can trace this to its arguments reports `usage` instead."},
	{NotFound, ExitNotFound, 404,
		"The key, region, store, member or other object does not exist.",
		"Check its name or id."},
	{FailedPrecondition, ExitPrecondition, 409,
		"The current state does not allow the request, or a check has found a problem.",
		"Remove the obstacle that the message names, or wait until it has passed."},
	{NotAMember, ExitPrecondition, 0,
		"This store or scheduler was removed from its cluster, or cannot join it.",
		"Follow the message. A removed process needs an empty data directory."},
	{PortInUse, ExitFailed, 0,
		"A port of a local cluster, such as that of `flotilla dev`, is in use.",
		"Stop the process that uses it, or set `--port-offset`."},
	{StillRunning, ExitTimeout, 0,
		"The command stopped waiting, but its operation continues.",
		"Follow or cancel the operation with the command that the message names."},
	{Interrupted, ExitSignal, 0,
		"A signal ended the command.",
		"If the message names an operation that continues, follow or cancel it."},
	{PermissionDenied, ExitDenied, 403,
		"The request needs an administrator or a right on its keys, has a revoked certificate, or came from a foreign web page. Or a backup's directory or bucket denies access.",
		"Use a certificate whose name is in `security.cert-admin-cn`, or ask for a grant. For a backup, follow the message."},
	{WrongDataKind, ExitPrecondition, 0,
		"A raw request went to a transactional cluster or keyspace, or the reverse.",
		"Add or drop `--txn`, or use the other kind of client."},
	{OutcomeUnknown, ExitUnknown, 0,
		"A write was sent, and may or may not take effect.",
		"For a transaction, call `Settle` or run `flotilla txn key`. Repeat a raw write only if applying it twice is safe."},
	{NotServing, ExitPrecondition, 0,
		"The cluster is a standby or is demoted, or is not the site that the client may use. The request had no effect.",
		"Send the request to the other site of the pair. Flotilla's clients do that if they know both sites."},
	{Unavailable, ExitUnreachable, 503,
		"The cluster cannot serve the request now, for example because a leader is missing. Or a backup's S3 service keeps failing.",
		"Try again. For the cluster, look for the cause with `flotilla status`."},
	{Timeout, ExitTimeout, 0,
		"The time limit has passed, and the outcome is known.",
		"Try again with a longer `--timeout`."},
	{CertificateRejected, ExitDenied, 0,
		"The server rejects the client's certificate, or requires one.",
		"Set `--ca-path`, `--cert-path` and `--key-path` to files that the cluster accepts."},
	{HandshakeFailed, ExitUnreachable, 0,
		"The client does not trust the server's certificate, or the server does not use TLS.",
		"Check `--ca-path`, or `AWS_CA_BUNDLE` for S3, and the names and dates in the server's certificate."},
	{InvalidEndpoint, ExitUsage, 0,
		"A scheduler's address is not `host:port`.",
		"Correct `--scheduler` or `FLOTILLA_SCHEDULER`."},
	{NotAScheduler, ExitFailed, 0,
		"Another server, perhaps a store, listens at the scheduler's address.",
		"Give `--scheduler` a scheduler's client port."},
	{SchedulerUnreachable, ExitUnreachable, 0,
		"No leading scheduler responded in time.",
		"Check the address, and that a majority of the schedulers is running."},
	{ClusterMismatch, ExitPrecondition, 0,
		"A scheduler belongs to another cluster than the other endpoints or the data directory.",
		"Check `--scheduler` and `--data-dir`."},
	{DiskFull, ExitFailed, 507,
		"A store's disk has no space left for the engine, or for a compaction. Or a backup's directory or bucket is full.",
		"Free space or enlarge the disk. `flotilla store compact` reports `failed_precondition` instead."},
	{WrongDataDir, ExitPrecondition, 0,
		"The data directory belongs to another role, engine or newer release, or does not fit the flags.",
		"Start it as the message says, or choose another directory."},
	{AlreadyInUse, ExitPrecondition, 0,
		"Another process has the data directory, or another store has this store's id or address.",
		"Stop that process, or choose another directory or address."},
	{DataDamaged, ExitFailed, 0,
		"A file in the data directory is corrupt or missing.",
		"Keep the directory as it is. Restore the disk, or replace the store or scheduler."},
	{BackupDamaged, ExitPrecondition, 0,
		"A file of a backup is corrupt or missing.",
		"Fetch the file that the message names from another copy, or use another backup."},
	{NoRoute, ExitFailed, 404,
		"The server has no such route. The status is 405 if only the method is wrong.",
		"Check the path and the method, or upgrade the server."},
	{WriteConflict, ExitFailed, 0,
		"Another transaction kept this one from committing. It had no effect.",
		"Run the transaction again."},
	{Deadlock, ExitFailed, 0,
		"Pessimistic transactions waited for each other, and this one was rolled back.",
		"Run it again. Lock keys in the same order everywhere."},
	{LockWaitTimeout, ExitTimeout, 0,
		"Another transaction held a lock for too long.",
		"Find it with `flotilla txn locks`, or wait longer."},
	{LockLost, ExitFailed, 0,
		"A lock of `flotilla lock` or `kv/client/lock` was not renewed in time, or its key was changed.",
		"Acquire it again, and check for unfinished work. A longer TTL survives longer outages."},
	{TooOld, ExitFailed, 0,
		"The read, transaction or watch is older than the GC safe point, a recovery of its keys, or the cluster's promotion.",
		"Begin a new transaction. Before a long one, run `flotilla gc hold`. Begin a watch again with its contents."},
	{Rejected, ExitFailed, 0,
		"A store, the scheduler, an S3 service or the client rejected the request, and would do so again.",
		"Change the request as the message says."},
	{Canceled, ExitFailed, 0,
		"The program canceled the request, or closed its client.",
		"Send the request again if it is still needed."},
	{NoResponse, ExitFailed, 0,
		"A network operation that is not retried failed or ran out of time.",
		"Check the address, and whether the request took effect."},
	{DoneInPart, ExitDoneInPart, 0,
		"An import with `--skip-bad` has written the good rows, and skipped the others.",
		"Correct the rows in the file that the message names, and import that file."},
	{Failed, ExitFailed, 0,
		"Any other error. A later release may give it a more specific code.",
		"Read the message."},
}
