package data

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/tabular"
	"github.com/flotillakv/flotilla/internal/errcode"
)

// previewRows is how many rows --dry-run shows.
const previewRows = 5

// previewJSON is the result of --dry-run.
type previewJSON struct {
	*tabular.Layout
	importJSON
	First []previewRow `json:"first_rows"`
}

type previewRow struct {
	Key     string `json:"key"`
	Value   string `json:"value"`
	Expires string `json:"expires,omitempty"`
}

// preview reads all rounds, and prints the result. It returns why the input has ended, if that is an error.
func (im *importer) preview(p previewJSON, size uint64, next func() *round) (done checkpoint, err error) {
	p.First = []previewRow{}
	progress := im.con.StartProgress(&im.Format)
	for err == nil {
		r := next()
		for _, row := range r.rows[:min(len(r.rows), previewRows-len(p.First))] {
			shown := previewRow{Key: tabular.Readable(row.Key), Value: tabular.Readable(row.Value)}
			shown.Expires = string(tabular.AppendExpiry(nil, row))
			p.First = append(p.First, shown)
		}
		for _, note := range r.notes {
			progress.Notef("%s", strings.TrimPrefix(note, skippedNote))
		}
		done, err = r.after, r.end
		progress.Set("checking", done.Rows, r.read, size)
	}
	progress.Stop()
	p.Rows, p.Expired, p.Skipped = done.Rows, done.Expired, done.Skipped
	if failed := im.con.PrintResult(&im.Format, p, func() { im.printPreview(p) }); err == io.EOF {
		err = failed
	}
	return done, err
}

func (im *importer) printPreview(p previewJSON) {
	switch l := p.Layout; {
	case l == nil:
		im.con.Printf("etcd at revision %d\n", p.Revision)
	case l.Format == tabular.JSONLines:
		im.con.Printf("JSON lines in %s\n", l.Encoding)
	default:
		im.con.Printf("CSV in %s, separated by %q", l.Encoding, l.Separator)
		if l.Padded {
			im.con.Printf(" and spaces")
		}
		if l.HeaderLine > 0 {
			im.con.Printf(", with the header in line %d", l.HeaderLine)
		}
		im.con.Printf("\ncolumns: %s\n", strings.Join(l.Columns, ", "))
	}
	if len(p.First) > 0 {
		t := command.NewTable(im.con.Out, "key", "value", "expires")
		for _, row := range p.First {
			t.AppendRow([]any{command.Abridged(row.Key), command.Abridged(row.Value), row.Expires})
		}
		t.SuppressEmptyColumns()
		t.Render()
	}
	if im.con.Printf("would import %s", command.Count(int(p.Rows), "row")); p.Expired > 0 {
		im.con.Printf(" (expired already: %d)", p.Expired)
	}
	im.con.Printf("\n")
}

// previewPrefix returns the least length of the keyspace's prefix. A dry run does not ask the cluster.
func (im *importer) previewPrefix() int {
	if im.Keyspace == "" {
		return 0
	}
	return 1
}

// previewFile goes on after bad rows to count them, but has the exit code that the import would have.
func (im *importer) previewFile(s *fileSource) error {
	s.skipBad, s.Transactional = true, im.txn
	s.PrefixBytes = im.previewPrefix()
	done, err := im.preview(previewJSON{Layout: &s.Layout}, uint64(s.info.Size()), s.nextRound)
	found := fmt.Sprintf("%s has %s", s.name, command.Count(int(done.Skipped), "bad row"))
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w", s.name, err)
	case done.Skipped == 0:
		return nil
	case im.skipBad:
		return errcode.New(errcode.DoneInPart, found+", which the import would skip")
	}
	return command.Advise(command.NotMet(found+", and the import would stop at the first"), "correct the file, or add --skip-bad")
}

func (im *importer) previewEtcd(ctx context.Context, s *etcdRounds) error {
	_, err := im.preview(previewJSON{importJSON: importJSON{Revision: s.revision}}, 0, func() *round { return s.nextRound(ctx) })
	return err
}

// explainFile is for a file that cannot be read at all. Only --dry-run shows a row that was not taken
// as the header, because it may be data.
func (im *importer) explainFile(s *fileSource, err error) error {
	if bad, ok := errors.AsType[*tabular.BadFile](err); ok && im.dryRun && len(bad.FirstRow) > 0 {
		cells := bad.FirstRow[:min(len(bad.FirstRow), 50)]
		for i, cell := range cells {
			cells[i] = command.Abridged(cell)
		}
		im.con.Notef("the row that comes closest to a header is %q", cells)
	}
	return fmt.Errorf("%s: %w", s.name, err)
}
