package offline

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"github.com/docker/go-units"
	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/raftstore/fsck"
	"github.com/flotillakv/flotilla/security/redact"
)

// fsckFlags are shared by flotilla fsck and its worker process.
type fsckFlags struct {
	command.Format
	node.FsckOptions
	show bool
}

func (f *fsckFlags) add(c *cobra.Command) {
	flags := c.Flags()
	flags.StringVar(&f.Dir, "data-dir", "", "data directory of the stopped store")
	flags.Uint64Var(&f.Region, "region", 0, "show only this region, and the last entries of its Raft log")
	flags.IntVar(&f.Tail, "tail", 20, "number of log entries to show with --region")
	flags.BoolVar(&f.show, "show-user-data", false, "show the start and end keys of the regions")
}

// Fsck returns the command fsck.
func Fsck(con *command.Console) *cobra.Command {
	f := &fsckFlags{}
	c := &cobra.Command{
		Use:   "fsck --data-dir DIR",
		Short: "Check the data directory of a stopped store",
		Long: `Check the data directory of a stopped store for damage. The command changes nothing.

It reads the store's identity, every record of the Raft log and every row of the engine, and
checks that they are consistent with each other.

The exit code is 0 if the store can start and nothing is lost. It is 4 if the directory is
damaged, or if a running store uses it. See docs/repair/disk.md#check-a-store.`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error { return runFsck(con, f) },
	}
	f.add(c)
	f.Format.Add(c)
	return c
}

// FsckWorker returns the hidden command that checks the directory while fsck holds the lock.
func FsckWorker(con *command.Console) *cobra.Command {
	f := &fsckFlags{}
	c := &cobra.Command{
		Use: "fsck-worker", Hidden: true, Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			redact.ShowUserData(f.show)
			r, err := node.Fsck(f.FsckOptions)
			if err != nil {
				return err
			}
			return json.NewEncoder(con.Out).Encode(r)
		},
	}
	f.add(c)
	c.Flags().StringVar(&f.Scratch, "scratch", "", "")
	return c
}

func runFsck(con *command.Console, f *fsckFlags) error {
	if f.Dir == "" {
		return command.Usage(errors.New("--data-dir is required"))
	}
	release, held, err := node.LockStopped(f.Dir)
	if err != nil {
		return err
	}
	defer release()
	if f.Scratch, err = os.MkdirTemp("", "flotilla-fsck-"); err != nil {
		return err
	}
	defer os.RemoveAll(f.Scratch)
	r, err := f.inspect()
	if err != nil {
		return err
	}
	if !held {
		r.Note(fsck.Finding{Where: "LOCK", What: "the file is missing, so a store that uses the directory would not have been noticed"})
	}
	if f.Region != 0 && !r.keep(f.Region) {
		return command.NotFound(fmt.Sprintf("region %d in %s", f.Region, f.Dir))
	}
	if f.show {
		r.showKeys()
	}
	if f.JSON() {
		err = con.PrintJSON(r.Report)
	} else {
		r.print(con.Out, f.Region != 0)
	}
	if err == nil && !r.Healthy {
		return command.NotMet(fmt.Sprintf("data directory %s: damaged, %s", f.Dir, command.Count(r.damages(), "finding")))
	}
	return err
}

// inspect runs the check in a child process, because an engine with damaged files may crash the
// process that opens it. After such a crash it repeats the check without the engine.
func (f *fsckFlags) inspect() (*fsckReport, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	var out, complaint bytes.Buffer
	worker := exec.Command(self, "fsck-worker", "--data-dir", f.Dir, "--scratch", f.Scratch, "--region", strconv.FormatUint(f.Region, 10),
		"--tail", strconv.Itoa(f.Tail), "--show-user-data="+strconv.FormatBool(f.show))
	worker.Args[0], worker.Stdout, worker.Stderr = os.Args[0], &out, &complaint
	err = worker.Run()
	r := &fsckReport{}
	if err == nil && json.Unmarshal(out.Bytes(), &r.Report) == nil {
		return r, nil
	}
	var ended *exec.ExitError
	if err != nil && !errors.As(err, &ended) {
		return nil, err
	}
	redact.ShowUserData(f.show)
	if ended != nil && ended.ExitCode() >= 0 && !crashed(complaint.String()) {
		_, err := node.Fsck(f.withoutEngine("it is left out")) // reproduces the error with its type
		return nil, cmp.Or(err, errors.New(firstLine(complaint.String())))
	}
	r.Report, err = node.Fsck(f.withoutEngine("it crashes the process that reads it: " + firstLine(complaint.String())))
	return r, err
}

func (f *fsckFlags) withoutEngine(why string) node.FsckOptions {
	o := f.FsckOptions
	o.EngineRefusal = why
	return o
}

// crashed reports whether the standard error of a Go program shows a crash.
func crashed(complaint string) bool {
	for line := range strings.Lines(complaint) {
		for _, words := range []string{"panic: ", "fatal error: ", "unexpected fault address", "SIG"} {
			if strings.HasPrefix(line, words) {
				return true
			}
		}
	}
	return false
}

func firstLine(text string) string {
	line, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	return line
}

// fsckReport adds filtering and printing to a report.
type fsckReport struct{ *fsck.Report }

// keep reduces the report to one region and the findings about it or the whole store. It reports
// whether the region exists.
func (r *fsckReport) keep(id uint64) (found bool) {
	var regions []fsck.Region
	for _, region := range r.Regions {
		if region.ID == id {
			regions, found = append(regions, region), true
		}
	}
	findings := []fsck.Finding{}
	for _, f := range r.Findings {
		if f.Region == id || f.Region == 0 {
			findings = append(findings, f)
		}
	}
	r.Regions, r.Findings = regions, findings
	return found
}

// showKeys adds the application's keys to the regions. REQUIRES: their bounds are not redacted.
func (r *fsckReport) showKeys() {
	keys := command.RegionKeysOf(kind.Kind(r.Kind))
	for i := range r.Regions {
		region := &r.Regions[i]
		if region.Start != command.NoLowerBound {
			region.From = keys.ShowHex(region.Start)
		}
		if region.End != command.NoUpperBound {
			region.To = keys.ShowHex(region.End)
		}
	}
}

func (r *fsckReport) damages() (n int) {
	for _, f := range r.Findings {
		if f.Damage {
			n++
		}
	}
	return n
}

func (r *fsckReport) print(w io.Writer, detail bool) {
	fmt.Fprintf(w, "store %d of cluster %d, engine %s, format %d\n", r.Store, r.Cluster, r.Engine, r.Format)
	groups := 0
	for _, s := range r.Segments {
		groups += s.Groups
	}
	fmt.Fprintf(w, "raft log: %s, %s; engine: %s, %s, up to sequence %d\n\n", command.Count(len(r.Segments), "segment"), command.Count(groups, "group"),
		command.Count(int(r.Rows), "row"), units.BytesSize(float64(r.Bytes)), r.LastSeq)
	t := command.NewTable(w, "region", "state", "from", "to", "epoch", "peers on", "log", "term", "commit", "applied", "rows", "size")
	for _, region := range r.Regions {
		log := "none"
		if region.HasLog {
			log = fmt.Sprintf("%d to %d/%d", region.First, region.LastTerm, region.Last)
		}
		t.AppendRow(table.Row{region.ID, strings.Join(append([]string{region.State}, region.Marks...), ", "), cmp.Or(region.From, region.Start), cmp.Or(region.To, region.End),
			fmt.Sprintf("%d/%d", region.Epoch.ConfVer, region.Epoch.Version), peersOn(region.Peers), log, region.Term, region.Commit,
			region.Applied, region.Rows, units.BytesSize(float64(region.Bytes))})
	}
	t.Render()
	if detail {
		printTail(w, r.Regions[0].Tail)
	}
	fmt.Fprintln(w)
	for _, f := range r.Findings {
		mark := "note"
		if f.Damage {
			mark = "DAMAGE"
		}
		fmt.Fprintf(w, "%s: %s: %s\n", mark, f.Where, f.What)
		if f.Do != "" {
			fmt.Fprintf(w, "  to do: %s\n", f.Do)
		}
	}
	if r.Healthy {
		fmt.Fprintln(w, "no damage found; this store can start")
	}
}

func peersOn(peers []fsck.Peer) string {
	places := make([]string, len(peers))
	for i, p := range peers {
		places[i] = strconv.FormatUint(p.Store, 10)
		if p.Role != "Voter" {
			places[i] += " " + strings.ToLower(p.Role)
		}
	}
	return strings.Join(places, ", ")
}

func printTail(w io.Writer, tail []fsck.Entry) {
	fmt.Fprintln(w)
	t := command.NewTable(w, "index", "term", "entry", "bytes")
	for _, e := range tail {
		t.AppendRow(table.Row{e.Index, e.Term, e.Kind, e.Bytes})
	}
	t.Render()
}
