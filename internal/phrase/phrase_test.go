package phrase

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

// The literals are what released programs send and match. Do not change them with the constants.
func TestPhrasesAreThoseOfTheReleases(t *testing.T) {
	for released, phrase := range map[string]string{
		"this cluster is transactional: use a transactional client, or another cluster for raw keys": TransactionalCluster,
		"this cluster holds raw keys: use a raw client, or another cluster for transactions":         RawCluster,
		"is transactional: use a transactional client, or another keyspace for raw keys":             TransactionalKeyspace,

		"is older than the GC safe point": TooOld,
		"disk is almost full":             DiskFull,
		"outcome undetermined":            Undetermined,
		"another cluster":                 OtherCluster,
		"PessimisticLockNotFound":         LockNotFound,
		"PessimisticLockRolledBack":       LockRolledBack,

		"server not started":            NotStarted,
		"not leader":                    NotLeader,
		"no leader":                     NoLeader,
		"knows no leader: a majority":   NoMajority,
		"unavailable: ":                 Unavailable,
		"region is stale":               StaleRegion,
		"until it has been silent":      UntilSilent,
		"invalid store ID 7, not found": UnknownStore(7),
		"certificate 1f is revoked":     Revoked("1f"),

		"this cluster ": ThisCluster,
		"another process has taken the place of this follower": FollowerSuperseded,
		"another follower is running":                          FollowerRunning,
		"the standby is being promoted":                        BeingPromoted,

		"healthy":              Healthy,
		"not well":             NotWell,
		"the scheduler adopts": AdoptsSettings,
		"HTTPS":                HTTPS,
		"flag":                 Flag,
		"environment variable": Variable,
	} {
		assert.Equal(t, released, phrase)
	}
}
