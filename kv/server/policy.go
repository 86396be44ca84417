package server

import (
	"github.com/flotillakv/flotilla/internal/closedpb"
	"github.com/flotillakv/flotilla/internal/figurespb"
	"github.com/flotillakv/flotilla/internal/inspectpb"
	"github.com/flotillakv/flotilla/internal/waitpb"
	"github.com/flotillakv/flotilla/proto/feedpb"
	"github.com/flotillakv/flotilla/security"
)

// methods returns the access class of every method of the store. A method that is missing here
// is rejected; a test compares the table with the service.
func methods() map[string]security.Access {
	table := security.CommonMethods()
	table[inspectpb.SlowRequests], table[inspectpb.Replica] = security.Admin, security.Admin
	table[figurespb.Get] = security.Admin
	table[waitpb.Detect] = security.Peer
	table[closedpb.Pull], table[closedpb.Ask], table[closedpb.AskInTurn] = security.Peer, security.Peer, security.Peer
	table[closedpb.GetResolved] = security.Admin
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
