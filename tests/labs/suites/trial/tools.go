package trial

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// Flotilla repeats a command of flotilla until it succeeds or finds nothing, and returns its output.
func (c *Trial) Flotilla(args ...string) string {
	const notFound = 3 // the exit code
	var out []byte
	c.Await("flotilla "+strings.Join(args, " "), func(ctx context.Context) (err error) {
		command := exec.CommandContext(ctx, c.Scheduler.Path, slices.Concat(args, c.Flags())...)
		command.Env, command.Stderr = append(os.Environ(), c.Scheduler.Env...), c.t
		if out, err = command.Output(); command.ProcessState.ExitCode() == notFound {
			return nil
		}
		return err
	})
	return strings.TrimSpace(string(out))
}

// AwaitConsole waits until the figures that the console draws have all stores, and at least so many regions.
func (c *Trial) AwaitConsole(regions int) {
	c.Await("the console to show the stores and the regions", func(ctx context.Context) error {
		shown, _, err := c.Admin.Figures(ctx)
		if err == nil && (len(shown.Stores) < len(c.Stores) || shown.Regions < regions) {
			err = fmt.Errorf("it shows %d stores and %d regions", len(shown.Stores), shown.Regions)
		}
		return err
	})
}
