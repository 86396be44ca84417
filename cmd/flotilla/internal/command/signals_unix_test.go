//go:build unix

package command

import (
	"os"
	"os/exec"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// A command such as events --follow waits for a signal, and so does each of its requests. Whichever
// notices it first may stop the other, which must not take the same signal for a second one.
func TestOneSignalIsNotCountedTwice(t *testing.T) {
	const inChild = "COMMAND_TEST_SIGNALS"
	if os.Getenv(inChild) == "" {
		child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), inChild+"=1")
		out, err := child.CombinedOutput()
		require.NoError(t, err, "%s", out)
		return
	}

	for range 100 {
		_, stopCommand := UntilSignal(t.Context(), nil)
		request, stopRequest := UntilSignal(t.Context(), nil)
		require.NoError(t, syscall.Kill(os.Getpid(), syscall.SIGINT))

		<-request.Done()
		stopCommand()
		stopRequest()
	}
}
