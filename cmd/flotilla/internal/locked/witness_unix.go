//go:build unix

package locked

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// witnessDelay is how far apart flotilla and the witness may see the same signal.
const witnessDelay = 250 * time.Millisecond

// A witness is an idle process in flotilla's process group that reports its signals. Nobody signals
// it alone, so they were sent to the whole group or service, and have reached the command too.
//
// It is a shell, because "killall flotilla" would signal another flotilla, but not the command.
type witness struct {
	shell    *exec.Cmd
	lastSeen sync.Map // from syscall.Signal to time.Time
}

// witnessScript prints an empty line when it is ready, and then the number of each signal. It ends
// with its input. A signal also makes read fail, so a variable tells the two apart.
func witnessScript() string {
	var script strings.Builder
	for _, s := range slices.Concat(endingSignals, otherSignals) {
		fmt.Fprintf(&script, "trap 'echo %d; again=1' %[1]d; ", s.(syscall.Signal))
	}
	script.WriteString(`echo; again=1; while [ "$again" ]; do again=; read line; done`)
	return script.String()
}

// startWitness returns nil if no shell can be started. Every signal is then passed on.
func startWitness() *witness {
	w := &witness{shell: exec.Command("/bin/sh", "-c", witnessScript())}
	w.shell.Env = []string{}
	if _, err := w.shell.StdinPipe(); err != nil { // open until stop, or until flotilla dies
		return nil
	}
	output, err := w.shell.StdoutPipe()
	if err != nil || w.shell.Start() != nil {
		return nil
	}

	lines := bufio.NewScanner(output)
	lines.Scan()
	go func() {
		for lines.Scan() {
			if number, err := strconv.Atoi(lines.Text()); err == nil {
				w.lastSeen.Store(syscall.Signal(number), time.Now())
			}
		}
	}()
	return w
}

// saw reports whether the witness has also got a signal that flotilla got at a time. It waits
// until that is known.
func (w *witness) saw(s os.Signal, at time.Time) bool {
	if w == nil {
		return false
	}

	time.Sleep(time.Until(at.Add(witnessDelay)))
	seen, ok := w.lastSeen.Load(s)
	return ok && at.Sub(seen.(time.Time)) < witnessDelay
}

func (w *witness) stop() {
	if w != nil {
		_ = w.shell.Process.Kill() // it may have ended
		_ = w.shell.Wait()         // reports the kill
	}
}
