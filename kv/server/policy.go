package server

import (
	"github.com/flotillakv/flotilla/internal/pb/claimpb"
	"github.com/flotillakv/flotilla/internal/pb/closedpb"
	"github.com/flotillakv/flotilla/internal/pb/figurespb"
	"github.com/flotillakv/flotilla/internal/pb/inspectpb"
	"github.com/flotillakv/flotilla/internal/pb/waitpb"
	"github.com/flotillakv/flotilla/proto/feedpb"
	"github.com/flotillakv/flotilla/security"
)

// methods returns the access class of every method of the store. A method that is missing here
// is rejected; a test compares the table with the service.
func methods() map[string]security.Access {
	table := security.CommonMethods()
	table[inspectpb.Inspect_SlowRequests_FullMethodName] = security.Admin
	table[inspectpb.Inspect_Replica_FullMethodName] = security.Admin
	table[inspectpb.Inspect_Survey_FullMethodName] = security.Admin
	table[figurespb.Figures_GetFigures_FullMethodName] = security.Admin
	table[waitpb.Detector_Detect_FullMethodName] = security.Peer
	table[closedpb.ClosedTime_Pull_FullMethodName] = security.Peer
	table[closedpb.ClosedTime_Ask_FullMethodName] = security.Peer
	table[closedpb.ClosedTime_AskInTurn_FullMethodName] = security.Peer
	table[closedpb.ClosedTime_GetResolved_FullMethodName] = security.Admin
	table[claimpb.Claims_Claim_FullMethodName] = security.Client
	table[feedpb.Watch] = security.Client
	for _, c := range commands {
		method, access := c.policy()
		table["/tikvpb.Tikv/"+method] = access
	}
	for access, names := range map[security.Access][]string{
		security.Peer: {"Raft", "BatchRaft", "Snapshot", "TabletSnapshot", "CheckLeader", "ReadIndex"},
		security.Admin: {
			"Compact", "RegisterLockObserver", "CheckLockObserver", "RemoveLockObserver", "PhysicalScanLock", "GetLockWaitHistory",
		},
		security.Client: {
			"BatchCommands", "GetStoreSafeTS", "GetLockWaitInfo", "MvccGetByKey", "MvccGetByStartTs",
			"CoprocessorStream", "BatchCoprocessor",
			"DispatchMPPTask", "CancelMPPTask", "EstablishMPPConnection", "IsAlive", "ReportMPPTaskStatus",
			"GetTiFlashSystemTable",
			"tryAddLock", "TryAddLock", "tryMarkDelete", "TryMarkDelete", // the generated code calls them by two names
			"EstablishDisaggTask", "CancelDisaggTask", "FetchDisaggPages", "GetDisaggConfig",
		},
	} {
		for _, name := range names {
			table["/tikvpb.Tikv/"+name] = access
		}
	}
	return table
}
