package data

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/keyflags"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/tabular"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/scanopts"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
)

// exportHoldTTL is how long garbage collection waits for an export that was killed.
const exportHoldTTL = 5 * time.Minute

// exporter holds the flags of kv export.
type exporter struct {
	*kvFlags
	con      *command.Console
	format   string
	from, to []byte
	outside  bool
	rate     command.RateLimit
}

// exportJSON is the result of an export into a file.
type exportJSON struct {
	Keys uint64 `json:"keys"`
	At   uint64 `json:"timestamp,string,omitempty"`
}

func kvExport(con *command.Console, f *kvFlags) *cobra.Command {
	e := &exporter{kvFlags: f, con: con}
	c := &cobra.Command{
		Use:        "export [FILE]",
		SuggestFor: []string{"dump"},
		Short:      "Write keys and values as CSV or JSON lines",
		Long: `Write keys, their values and their expiry times to FILE, or to standard output if FILE is - or
missing. flotilla kv import reads them back exactly. Cells that a spreadsheet would run or change
are written in text:, esc: or hex: notation.

An export reads one keyspace. In a cluster with keyspaces, select one, or give --outside.

Transactional keys are read at one timestamp, which is held against garbage collection. Raw keys
are read one after another, so their export is not one moment. FILE gets its name only when it is
complete. There is no timeout unless you set one. See docs/build/import-export.md#export-keys.`,
		Example: `  flotilla kv export users.csv --prefix user/
  flotilla kv export --format jsonl --at 5m | gzip > all.jsonl.gz`,
		Args: cobra.MaximumNArgs(1),
	}
	prefix := keyflags.Prefix(c.Flags())
	from := c.Flags().String("from", "", "begin at this key")
	to := c.Flags().String("to", "", "end before this key")
	c.Flags().StringVar(&e.format, "format", "", "csv or jsonl (default by the ending of FILE, or else csv; jsonl for standard output with -o json)")
	c.Flags().BoolVar(&e.outside, "outside", false, "export the keys outside all keyspaces of API V2")
	e.rate.Add(c, "keys and values")
	c.RunE = func(_ *cobra.Command, args []string) (err error) {
		path := append(args, "-")[0]
		if e.from, e.to, err = keyflags.ParseRange(*prefix, *from, *to); err != nil {
			return err
		}
		if err := e.chooseFormat(path); err != nil {
			return command.Usage(err)
		}
		if e.outside && f.Keyspace != "" {
			return command.Usage(fmt.Errorf("--outside cannot be combined with keyspace %s, which --keyspace, %s or the client folder selects",
				f.Keyspace, command.KeyspaceVariable))
		}

		return f.withBulk(c, func(ctx context.Context, cluster bulk.Cluster) error {
			if err := e.checkSelection(ctx, cluster); err != nil {
				return err
			}
			if err := command.Prefix(*prefix).Check(ctx, con, f.keyFinder(cluster.KV, cluster.Transactional)); err != nil {
				return err
			}
			return e.run(ctx, cluster, path)
		})
	}
	return c
}

func (e *exporter) chooseFormat(path string) error {
	if e.format != "" {
		return tabular.CheckFormat(e.format)
	}
	switch ending := strings.ToLower(filepath.Ext(path)); ending {
	case ".xlsx", ".xls", ".ods", ".tsv", ".gz", ".zst", ".zip":
		return fmt.Errorf("an export is not a %s file: end the name with .csv or .jsonl, and compress through a pipe", ending)
	case ".jsonl", ".ndjson", ".json":
		e.format = tabular.JSONLines
	default:
		if e.format = tabular.CSV; path == "-" && e.JSON() {
			e.format = tabular.JSONLines
		}
	}
	return nil
}

func (e *exporter) run(ctx context.Context, cluster bulk.Cluster, path string) (err error) {
	e.noteOmissions(ctx, cluster)
	var result exportJSON
	if cluster.Transactional {
		at, release, err := e.hold(ctx, cluster)
		if err != nil {
			return err
		}
		defer release(ctx)

		// This follows the hold, which keeps the safe points from passing the time afterwards.
		if err := bulk.Retry(ctx, func() error { return e.checkHistories(ctx, cluster, at) }); err != nil {
			return err
		}
		result.At = uint64(at)
	}
	write := func(out io.Writer) error {
		result.Keys, err = e.copy(ctx, cluster, client.Timestamp(result.At), out, path == "-")
		return err
	}
	if path == "-" {
		return write(e.con.Out) // both formats mean the same after its escaping
	}
	if err := writeWhole(path, write); err != nil {
		return err
	}
	return e.con.PrintResult(&e.Format, result, func() {
		if e.con.Printf("exported %s", command.Count(int(result.Keys), "key")); cluster.Transactional {
			e.con.Printf(" as of %s (timestamp %d)", command.WallTime(client.Timestamp(result.At).Time()), result.At)
		}
		e.con.Printf("\n")
	})
}

// checkSelection rejects an export that would miss the applications' keys only because a flag is
// missing. A script that copies keys and then deletes them would lose them.
func (e *exporter) checkSelection(ctx context.Context, cluster bulk.Cluster) error {
	if e.halves.given && !cluster.Transactional {
		return command.Advise(command.NotMet("the export would be empty, because it reads raw keys"), "--txn")
	}
	if e.Keyspace != "" || e.outside || !cluster.Transactional { // a raw cluster has no keyspaces of API V2
		return nil
	}

	catalog, err := cluster.Scheduler.Catalog(ctx)
	if err != nil || catalog.Reservation != keyspace.Reserved {
		return err
	}
	return command.Advise(command.NotMet("the cluster has keyspaces, whose keys an export without a keyspace would leave out"),
		"--keyspace NAME, or --outside for the keys outside them; flotilla backup create copies all keyspaces")
}

// noteOmissions tells the user about the other half of a keyspace that has both kinds of keys.
func (e *exporter) noteOmissions(ctx context.Context, cluster bulk.Cluster) {
	first := client.Scan{From: e.from, To: e.to, Limit: 1, KeyOnly: true}
	switch {
	case e.keyspace.Kind != "", e.halves.given: // there are no others, or the user has been told
	case e.keyspace.V2 && cluster.Transactional:
		if raw, _ := cluster.KV.Scan(ctx, first); len(raw) > 0 { // the export itself reports errors
			e.con.Notef("the export leaves out the raw keys of the keyspace; export them without --txn and --at")
		}
	case e.keyspace.V2:
		e.noteTransactionalKeys(ctx, e.con, cluster.KV, e.from, e.to)
	}
}

// hold returns the timestamp of the export, and holds it against garbage collection if the user may.
func (e *exporter) hold(ctx context.Context, cluster bulk.Cluster) (at client.Timestamp, release func(context.Context), err error) {
	now, err := cluster.Now(ctx)
	if err == nil {
		err = e.at.CheckClock(ctx, now, cluster.Now)
	}
	if err == nil && e.at.Given() {
		at, err = e.at.Resolve(now)
	}
	if err != nil {
		return 0, nil, err
	}
	hold, err := cluster.Hold(ctx, "export-"+strings.ToLower(rand.Text()[:10]), at, exportHoldTTL)
	switch {
	case err == nil:
		return hold.At, hold.Release, nil
	case command.ExitCode(err) == command.ExitDenied:
		e.con.Notef("you may not hold back garbage collection, so the export fails if it takes longer than gc.life-time or the keyspace's history")
		return cmp.Or(at, now), func(context.Context) {}, nil
	case errors.Is(err, client.ErrTooOld):
		err = command.Advise(err, laterTimeAdvice)
	}
	return 0, nil, err
}

func (e *exporter) copy(ctx context.Context, cluster bulk.Cluster, at client.Timestamp, out io.Writer, stdout bool) (keys uint64, err error) {
	progress := e.con.StartProgress(&e.Format)
	defer progress.Stop()
	shown := !stdout || !command.IsTerminal(os.Stdout) // a bar would be mixed with the rows
	limiter, size := bulk.NewLimiter(int64(e.rate.Size)), uint64(0)

	// Scripts rely on two columns for transactional keys, so the third appears only if it is needed.
	options := tabular.WriterOptions{Format: e.format, Expiry: true, BOM: !stdout}
	if cluster.Transactional && e.format == tabular.CSV {
		options.Expiry, err = cluster.HasDeadlines(ctx, at, e.from, e.to, limiter)
		if errors.Is(err, context.DeadlineExceeded) {
			return 0, outOfTime()
		} else if err != nil {
			return 0, err
		}
	}
	w := tabular.NewWriter(out, options)

	guarded := &scanopts.Options{OnPage: bulk.CheckPage}
	for row, err := range cluster.RowsWith(ctx, at, e.from, e.to, guarded) {
		if err == nil {
			err = cmp.Or(w.Write(row), limiter.Wait(ctx, row.Size()))
		}
		if errors.Is(err, context.DeadlineExceeded) {
			return keys, outOfTime()
		} else if err != nil {
			return keys, err
		}
		if keys, size = keys+1, size+uint64(row.Size()); shown {
			progress.Set("exporting", keys, size, 0)
		}
	}

	for _, remark := range w.Remarks() {
		progress.Notef("%s", remark)
	}
	return keys, w.Flush()
}
