package command

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestALongCommandDoesNotWaitLongForTheScheduler(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	f := &Cluster{Scheduler: silent.Addr().String(), Timeout: time.Hour, connect: time.Millisecond}
	require.Equal(t, ExitUnreachable, ExitCode(f.WithScheduler(nil)))
}
