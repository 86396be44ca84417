package extpb

import (
	"strings"
	"time"
)

// The scheduler recognizes the hold of a chain of backups by these prefixes of its name. It stores
// holds anyway, so it needs no further field or record to notice that a chain has stalled.
// Schedulers and jobs of different releases rely on the names.
const (
	incrementalPrefix = "backup-chain-"
	followPrefix      = "backup-follow-"
)

// MaxFollowInterval is the longest time between two layers of a chain that counts as followed.
const MaxFollowInterval = time.Minute

// HoldName returns the name of the service safe point that stays at the last time of a chain. The
// chain is named by the id of its full backup.
func HoldName(chain string, followed bool) string {
	if followed {
		return followPrefix + chain
	}
	return incrementalPrefix + chain
}

// ParseHoldName is the reverse of HoldName. The chain is empty for the name of any other hold.
func ParseHoldName(name string) (chain string, followed bool) {
	for _, prefix := range []string{incrementalPrefix, followPrefix} {
		if chain, ok := strings.CutPrefix(name, prefix); ok {
			return chain, prefix == followPrefix
		}
	}
	return "", false
}
