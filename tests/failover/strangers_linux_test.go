package failover

import (
	"bufio"
	"bytes"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
)

var strangers = flag.String("strangers", "", "modules of tests/compat whose client-go runs transactions too, with commas between them: cgv207, cgv208")

// startStranger makes a real client a caller of the load. Each line of its input is one step.
func (s *scene) startStranger(module string) {
	binary := filepath.Join(s.t.TempDir(), module)
	build := exec.Command("go", "test", "-c", "-o", binary, ".")
	build.Dir, build.Env = "../compat/"+module, append(os.Environ(), "CGO_ENABLED=0")
	out, err := build.CombinedOutput()
	require.NoError(s.t, err, "%s", out)

	var complaints bytes.Buffer
	run := exec.CommandContext(s.ctx, binary, "-test.run=^TestTxnSteps$")
	run.Env = append(os.Environ(), "FLOTILLA_STEPS=stranger/"+module, "FLOTILLA_SCHEDULER="+strings.Join(s.Endpoints(), ","))
	run.Stderr = &complaints
	steps, err := run.StdinPipe()
	require.NoError(s.t, err)
	answers, err := run.StdoutPipe()
	require.NoError(s.t, err)
	require.NoError(s.t, run.Start())
	done, failed := 0, 0
	s.afterwards = append(s.afterwards, func() {
		_ = run.Wait() // the end of the load has killed it
		s.t.Logf("%s: %d transactions; it gave up %d times\n%.2000s", module, done, failed, &complaints)
	})
	lines := bufio.NewScanner(answers)
	s.keep(module, 100*time.Millisecond, func() error {
		call, last := s.order.Begin(), ""
		_, _ = fmt.Fprintln(steps) // the missing answer says more
		for lines.Scan() {
			var start uint64
			var attempts int
			if _, err := fmt.Sscanf(lines.Text(), "%d %d", &start, &attempts); err == nil {
				done, failed = done+1, failed+attempts
				return call.End(start, 1)
			}
			last = last[max(0, len(last)-2000):] + lines.Text() + "\n" // its log
		}
		call.Fail()
		return fmt.Errorf("it has ended:\n%s", last)
	})
}
