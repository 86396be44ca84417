package containers

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// kubectlStandIn sends its arguments to the test, and waits for the exit code and the output.
const kubectlStandIn = `#!/bin/sh
echo "$*" >&3
read -r code <&4 || exit 1
cat "$0.out"
exit "$code"
`

// runWithKubectl runs a script, and lets a function carry out each of its calls of kubectl. It
// shortens the script's pauses. The first variable of the script's environment must be PATH.
func runWithKubectl(t *testing.T, script *exec.Cmd, kubectl func(call string) (out string, code int)) (string, error) {
	sleep, err := exec.LookPath("sleep")
	require.NoError(t, err)
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "kubectl"), []byte(kubectlStandIn), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "sleep"), []byte("#!/bin/sh\nexec "+sleep+" 0.1\n"), 0o700))
	script.Env[0] = strings.Replace(script.Env[0], "PATH=", "PATH="+dir+":", 1)

	calls, theirCalls, err := os.Pipe()
	require.NoError(t, err)
	defer calls.Close()
	theirCodes, codes, err := os.Pipe()
	require.NoError(t, err)
	defer codes.Close()

	var printed strings.Builder
	script.Stdout, script.Stderr, script.ExtraFiles = &printed, &printed, []*os.File{theirCalls, theirCodes}
	require.NoError(t, script.Start())
	require.NoError(t, theirCalls.Close())
	require.NoError(t, theirCodes.Close())

	for lines := bufio.NewScanner(calls); lines.Scan(); {
		out, code := kubectl(lines.Text())
		require.NoError(t, os.WriteFile(filepath.Join(dir, "kubectl.out"), []byte(out), 0o600))
		fmt.Fprintln(codes, code)
	}
	err = script.Wait()
	return printed.String(), err
}

// statefulSetFields fills in a JSONPath template for a StatefulSet.
func statefulSetFields(template, strategy string, revision, observed, replicas, available int) string {
	return strings.NewReplacer(
		"{.spec.updateStrategy.type}", strategy,
		"{.metadata.generation}", fmt.Sprint(revision),
		"{.status.observedGeneration}", fmt.Sprint(observed),
		"{.status.updateRevision}", fmt.Sprint("revision-", observed),
		"{.spec.replicas}", fmt.Sprint(replicas),
		"{.status.availableReplicas}", fmt.Sprint(available),
	).Replace(template)
}

// podState is what Kubernetes knows of a pod.
type podState struct {
	revision                int
	running, ready, deleted bool
}

// fields fills in a JSONPath template for the pod.
func (p podState) fields(template string) string {
	timeIf := map[bool]string{true: "2026-01-01T00:00:00Z"}
	return strings.NewReplacer(
		"{.metadata.labels.controller-revision-hash}", fmt.Sprint("revision-", p.revision),
		"{.metadata.deletionTimestamp}", timeIf[p.deleted],
		`{.status.conditions[?(@.type=="Ready")].status}`, map[bool]string{true: "True", false: "False"}[p.ready],
		"{.status.containerStatuses[*].state.running.startedAt}", timeIf[p.running],
	).Replace(template)
}
