package cli

import (
	"bytes"
	"io"
	"os"
	"os/exec"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/peer"
)

func TestOptionsReachTheCommands(t *testing.T) {
	testlength.SkipIfShort(t)
	// The demo sets gRPC's logger, which is only safe before anything else has used gRPC.
	const alone = "OPTIONS_TEST_RUNS_ALONE"
	if os.Getenv(alone) == "" {
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), alone+"=1")
		out, err := child.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return
	}
	var created atomic.Int32
	o := Options{Version: "v9.9.9", NewRaft: func(c raft.Config, s raft.Storage) (peer.Raft, error) {
		created.Add(1)
		return raft.New(c, s)
	}}
	var out bytes.Buffer
	require.Zero(t, o.run([]string{"version"}, &out, io.Discard))
	require.Contains(t, out.String(), "flotilla v9.9.9\n")

	offset := strconv.Itoa(testOptions(t, "").PortOffset)
	require.Zero(t, o.run([]string{"demo", "--once", "--port-offset", offset}, io.Discard, io.Discard))
	require.NotZero(t, created.Load())
}
