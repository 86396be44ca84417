package errcode

import (
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/internal/phrase"
)

// This file decodes the errors that servers send only as text, because TiKV's and PD's protocols
// have no field for them.

// These are gRPC's own words.
const (
	noServiceText = "unknown service"
	statusText    = "desc = " // precedes the message of a status
)

var noLeaderTexts = []string{
	statusText + phrase.NotStarted, statusText + phrase.NoLeader, statusText + phrase.NotLeader,
	phrase.Unavailable + phrase.NoLeader, phrase.NoMajority,
}

// FromStoreText returns the code for the reason with which a store rejected a request.
func FromStoreText(reason string) string {
	switch {
	case SaysTransactional(reason), strings.Contains(reason, phrase.RawCluster):
		return WrongDataKind
	case strings.Contains(reason, phrase.TooOld):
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
	return strings.Contains(message, phrase.TransactionalCluster) || strings.Contains(message, phrase.TransactionalKeyspace)
}

// SaysDiskFull reports whether a message says that a store rejects writes for lack of space. The
// client retries such a write, so this is not the error's code but the reason for a time-out.
func SaysDiskFull(message string) bool { return strings.Contains(message, phrase.DiskFull) }

// SaysNoLeader reports whether a message says that a member of the scheduler has responded, but no
// leader has. The member has just started, knows no leader, or still names a lost one. As with a
// full disk, the client retries.
func SaysNoLeader(message string) bool {
	return slices.ContainsFunc(noLeaderTexts, func(text string) bool { return strings.Contains(message, text) })
}
