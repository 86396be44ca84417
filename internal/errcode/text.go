package errcode

import (
	"slices"
	"strings"
)

// This file decodes the errors that servers send only as text, because TiKV's and PD's protocols
// have no field for them. Released servers send these texts and released clients match them, so
// they cannot change.
const (
	transactionalText = "this cluster is transactional: use a transactional client, or another cluster for raw keys"
	rawText           = "this cluster holds raw keys: use a raw client, or another cluster for transactions"
	tooOldText        = "is older than the GC safe point"
	diskFullText      = "disk is almost full"
	noServiceText     = "unknown service" // from gRPC itself
)

// TransactionalKeyspaceText follows the name of a keyspace that rejects a raw request.
const TransactionalKeyspaceText = "is transactional: use a transactional client, or another keyspace for raw keys"

var noLeaderTexts = []string{
	"desc = server not started", "desc = no leader", "desc = not leader", "unavailable: no leader", // gRPC
	"knows no leader: a majority", // HTTP
}

// FromStoreText returns the code for the reason with which a store rejected a request.
func FromStoreText(reason string) string {
	switch {
	case SaysTransactional(reason), strings.Contains(reason, rawText):
		return WrongDataKind
	case strings.Contains(reason, tooOldText):
		return TooOld
	}
	return Rejected
}

// FromSchedulerText returns the code for the reason with which a gRPC call to a scheduler was
// rejected.
func FromSchedulerText(reason string) string {
	if strings.HasPrefix(reason, noServiceText) {
		return NotAScheduler
	}
	return Rejected
}

// SaysTransactional reports whether a message says that a raw request went to a transactional
// cluster or keyspace.
func SaysTransactional(message string) bool {
	return strings.Contains(message, transactionalText) || strings.Contains(message, TransactionalKeyspaceText)
}

// SaysDiskFull reports whether a message says that a store rejects writes for lack of space. The
// client retries such a write, so this is not the error's code but the reason for a time-out.
func SaysDiskFull(message string) bool { return strings.Contains(message, diskFullText) }

// SaysNoLeader reports whether a message says that a member of the scheduler has responded, but no
// leader has. The member has just started, knows no leader, or still names a lost one. As with a
// full disk, the client retries.
func SaysNoLeader(message string) bool {
	return slices.ContainsFunc(noLeaderTexts, func(text string) bool { return strings.Contains(message, text) })
}
