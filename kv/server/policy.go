package server

import (
	"github.com/flotillakv/flotilla/internal/pb/claimpb"
	"github.com/flotillakv/flotilla/internal/pb/closedpb"
	"github.com/flotillakv/flotilla/internal/pb/figurespb"
	"github.com/flotillakv/flotilla/internal/pb/inspectpb"
	"github.com/flotillakv/flotilla/internal/pb/sequencerpb"
	"github.com/flotillakv/flotilla/internal/pb/waitpb"
	"github.com/flotillakv/flotilla/proto/feedpb"
	"github.com/flotillakv/flotilla/security/guard"
)

// methods returns the access class of every method of the store. A method that is missing here
// is rejected; a test compares the table with the service.
func methods() map[string]guard.Access {
	table := guard.CommonMethods()
	table[inspectpb.Inspect_SlowRequests_FullMethodName] = guard.Admin
	table[inspectpb.Inspect_Replica_FullMethodName] = guard.Admin
	table[inspectpb.Inspect_Survey_FullMethodName] = guard.Admin
	table[figurespb.Figures_GetFigures_FullMethodName] = guard.Admin
	table[waitpb.Detector_Detect_FullMethodName] = guard.Peer
	table[closedpb.ClosedTime_Pull_FullMethodName] = guard.Peer
	table[closedpb.ClosedTime_Ask_FullMethodName] = guard.Peer
	table[closedpb.ClosedTime_AskInTurn_FullMethodName] = guard.Peer
	table[closedpb.ClosedTime_GetResolved_FullMethodName] = guard.Admin
	table[claimpb.Claims_Claim_FullMethodName] = guard.Client
	table[sequencerpb.Sequencer_Link_FullMethodName] = guard.Client // the service admits only gateways
	table[feedpb.Watch] = guard.Client
	for _, c := range commands {
		method, access := c.policy()
		table["/tikvpb.Tikv/"+method] = access
	}
	for access, names := range map[guard.Access][]string{
		guard.Peer: {"Raft", "BatchRaft", "Snapshot", "TabletSnapshot", "CheckLeader", "ReadIndex"},
		guard.Admin: {
			"Compact", "RegisterLockObserver", "CheckLockObserver", "RemoveLockObserver", "PhysicalScanLock", "GetLockWaitHistory",
		},
		guard.Client: {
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
