package extpb

// SchedulerService is the scheduler's service for calls that PD's protocol lacks. Each method takes
// a pdpb.GetClusterConfigRequest, and returns a pdpb.GetClusterConfigResponse. The arguments extend
// the request, and the results extend the response's cluster. Package proto/kind names three more
// methods.
const SchedulerService = "flotilla.Scheduler"

// The full names of the methods.
const (
	// ReportBackup takes a BackupReport or its withdrawal, and returns only a header.
	ReportBackup = "/" + SchedulerService + "/ReportBackup"

	// SyncCatalog takes a keyspace.Report, and returns a keyspace.Update.
	SyncCatalog = "/" + SchedulerService + "/SyncCatalog"

	// GetCatalog returns a keyspace.Update with the catalog as the caller may see it.
	GetCatalog = "/" + SchedulerService + "/GetCatalog"

	// EnsureDefaultKeyspace returns nothing, or the text of a keyspace.Refusal as the header's error.
	EnsureDefaultKeyspace = "/" + SchedulerService + "/EnsureDefaultKeyspace"
)
