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
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/tabular"
	"github.com/flotillakv/flotilla/internal/bulk"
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

Transactional keys are read at one timestamp, which is held against garbage collection. Raw keys
are read one after another, so their export is not one moment. FILE gets its name only when it is
complete. There is no timeout unless you set one. See docs/use/export.md.`,
		Example: `  flotilla kv export users.csv --prefix user/
  flotilla kv export --format jsonl --at 5m | gzip > all.jsonl.gz`,
		Args: cobra.MaximumNArgs(1),
	}
	prefix := prefixFlag(c)
	from := c.Flags().String("from", "", "begin at this key")
	to := c.Flags().String("to", "", "end before this key")
	c.Flags().StringVar(&e.format, "format", "", "csv or jsonl (default by the ending of FILE, or else csv; jsonl for standard output with -o json)")
	e.rate.Add(c, "keys and values")
	c.RunE = func(_ *cobra.Command, args []string) (err error) {
		path := append(args, "-")[0]
		if e.from, e.to, err = parseRange(*prefix, *from, *to); err != nil {
			return err
		}
		if err := e.chooseFormat(path); err != nil {
			return command.Usage(err)
		}
		return f.withBulk(c, func(ctx context.Context, cluster bulk.Cluster) error { return e.run(ctx, cluster, path) })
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
	var result exportJSON
	if cluster.Transactional {
		hold, err := e.hold(ctx, cluster)
		if err != nil {
			return err
		}
		defer hold.Release(ctx)
		result.At = uint64(hold.At)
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

func (e *exporter) hold(ctx context.Context, cluster bulk.Cluster) (*bulk.Hold, error) {
	var at client.Timestamp
	if e.at.Given() {
		now, err := cluster.Now(ctx)
		if err != nil {
			return nil, err
		}
		if at, err = e.at.Resolve(now); err != nil {
			return nil, err
		}
	}
	hold, err := cluster.Hold(ctx, "export-"+strings.ToLower(rand.Text()[:10]), at, exportHoldTTL)
	if errors.Is(err, client.ErrTooOld) {
		err = command.Advise(err, "a later --at; flotilla gc show prints the safe point")
	}
	return hold, err
}

func (e *exporter) copy(ctx context.Context, cluster bulk.Cluster, at client.Timestamp, out io.Writer, stdout bool) (keys uint64, err error) {
	progress := e.con.StartProgress(&e.Format)
	defer progress.Stop()
	shown := !stdout || !command.IsTerminal(os.Stdout) // a bar would be mixed with the rows
	w := tabular.NewWriter(out, tabular.WriterOptions{Format: e.format, Expiry: !cluster.Transactional, BOM: !stdout})
	limiter, size := bulk.NewLimiter(int64(e.rate.Size)), uint64(0)
	for row, err := range cluster.Rows(ctx, at, e.from, e.to) {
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
