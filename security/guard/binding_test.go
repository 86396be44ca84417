package guard_test

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/security/guard"
)

func TestPlaintextStaysOnThisMachine(t *testing.T) {
	for addr, safe := range map[string]bool{
		"127.0.0.1:1": true, "127.9.9.9:1": true, "[::1]:1": true, "localhost:1": true, "[::ffff:127.0.0.1]:1": true,
		"0.0.0.0:1": false, ":1": false, "[::]:1": false, "10.0.0.1:1": false, "store-1.example:1": false, "localhost.example:1": false,
	} {
		err := guard.CheckBinding(addr, false, false)
		var unsafe *guard.UnsafeBinding
		require.Equal(t, !safe, errors.As(err, &unsafe), addr)
		require.NoError(t, guard.CheckBinding(addr, true, false))
		require.NoError(t, guard.CheckBinding(addr, false, true))
	}
	require.Error(t, guard.CheckBinding("no-port", true, true))
}
