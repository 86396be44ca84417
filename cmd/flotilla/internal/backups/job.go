package backups

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/bulk"
)

const (
	maxParallel   = 64
	memoryPerFile = 40 << 20
)

// job holds the flags of a command that goes through all files of a backup.
type job struct {
	parallel int
	rate     command.RateLimit
	stateDir string

	progress *command.Progress // during run
}

func (j *job) add(c *cobra.Command, rateOf string) {
	c.Flags().IntVar(&j.parallel, "parallel", backup.DefaultParallel, "number of files in progress at once; each takes up to 40 MiB of memory")
	j.rate.Add(c, rateOf)
}

// addWithState is like add for a command that can be continued.
func (j *job) addWithState(c *cobra.Command) {
	j.add(c, "keys and values")
	c.Flags().StringVar(&j.stateDir, "state-dir", "", bulk.StateDirHelp)
}

// run calls do with options that show the progress.
func (j *job) run(con *command.Console, f *command.Format, do func(backup.Options) error) error {
	if j.parallel < 1 || j.parallel > maxParallel {
		return command.Usage(fmt.Errorf("--parallel %d is not between 1 and %d", j.parallel, maxParallel))
	}
	defer command.LimitMemory(int64(j.parallel) * memoryPerFile)()
	p := con.StartProgress(f)
	defer p.Stop()
	j.progress = p
	return do(backup.Options{
		Parallel: j.parallel, Rate: int64(j.rate.Size), StateDir: j.stateDir,
		Progress: func(s backup.Progress) { p.Set(s.Step, s.Keys, s.Bytes, s.TotalBytes) },
		Notify:   func(text string) { p.Notef("%s", text) },
	})
}

func clusterAt(t command.Target) backup.Cluster {
	return backup.Cluster{Endpoints: t.Endpoints, TLS: t.TLS, ConnectTimeout: t.Connect}
}
