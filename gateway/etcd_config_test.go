package gateway

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/clusterconfig"
)

func TestEtcdLimitsAreCheckedAndReported(t *testing.T) {
	c := DefaultConfig()
	c.Etcd.MaxTxnOps, c.Etcd.MaxRequestBytes = 100_000, 15<<20
	require.NoError(t, c.Validate())
	assert.Equal(t, `"15MiB"`, string(clusterconfig.Decode(c.report())["etcd.max-request-bytes"]))

	c.Etcd.MaxTxnOps, c.Etcd.MaxRequestBytes = 100_001, 100<<20
	assert.ErrorContains(t, c.Validate(), "100001 is more than 100000")
	assert.ErrorContains(t, c.Validate(), "100MiB is more than 15MiB")

	o := c.Options()
	o.Addr = "127.0.0.1:0"
	_, err := Start(t.Context(), o)
	assert.ErrorContains(t, err, "etcd.max-txn-ops")
}
