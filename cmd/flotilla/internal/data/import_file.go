package data

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/tabular"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/kv/bulk"
)

// namedBadRows is how many skipped rows get a message of their own.
const namedBadRows = 10

// fileSource reads the rounds of a file or a pipe.
type fileSource struct {
	*tabular.Reader
	name    string // for messages
	file    *os.File
	info    os.FileInfo
	regular bool // it can be read again
	skipBad bool

	read    uint64 // bytes
	done    checkpoint
	rowsSum hash.Hash // not SHA-256, which would take a quarter of the time; it only has to notice accidents
	lengths []byte
}

func (im *importer) fromFile(path string) (err error) {
	if err := im.checkInput(path); err != nil {
		return err
	}

	s := &fileSource{name: path, file: os.Stdin, skipBad: im.skipBad, rowsSum: xxhash.New()}
	if path != "-" {
		if s.file, err = os.Open(path); err != nil {
			return command.Usage(err)
		}
		defer s.file.Close()
	} else if s.name = "standard input"; command.IsTerminal(os.Stdin) {
		im.con.Notef("type the rows, and end them with Ctrl-D (Ctrl-Z and Enter on Windows); Ctrl-C cancels")
	}
	if err := s.open(im.table); err != nil {
		return im.explainFile(s, err)
	}
	if im.dryRun {
		return im.previewFile(s)
	}
	var identity []any
	if s.regular {
		absolute, err := filepath.Abs(path)
		if err != nil {
			return err
		}
		identity = []any{absolute}
	}
	if err := im.nameBadFile(s); err != nil {
		return err
	}
	var done checkpoint
	err = im.withBulk(im.command, func(ctx context.Context, cluster bulk.Cluster) error {
		return im.runJob(ctx, cluster, identity, func(j *importJob) (err error) {
			done, err = j.loadFile(ctx, s)
			return err
		})
	})
	if err != nil {
		return err
	}
	if err := im.printResult(done); err != nil || done.Skipped == 0 {
		return err
	}
	return command.Advise(errcode.New(errcode.DoneInPart, fmt.Sprintf("skipped %s, see %s", command.Count(int(done.Skipped), "bad row"), im.badPath)),
		"correct the rows in that file, and import it")
}

func (s *fileSource) open(o tabular.Options) (err error) {
	if s.info, err = s.file.Stat(); err != nil {
		return err
	}
	if s.info.IsDir() {
		return command.Usage(errors.New("this is a directory, not a file"))
	}
	if ending := strings.ToLower(filepath.Ext(s.name)); o.Format == "" && (ending == ".jsonl" || ending == ".ndjson") {
		o.Format = tabular.JSONLines // even if its first line is bad
	}
	s.regular = s.file != os.Stdin && s.info.Mode().IsRegular()
	s.Reader, err = tabular.NewReader(s, o)
	return err
}

// Read counts the bytes that the table's reader takes.
func (s *fileSource) Read(p []byte) (int, error) {
	n, err := s.file.Read(p)
	s.read += uint64(n)
	return n, err
}

// next reads one row into r.
func (s *fileSource) next(r *round) error {
	row, err := s.Next()
	if err == nil {
		r.add(row, &s.done)
		expiry := max(row.Expires, row.Deadline)
		s.lengths = binary.AppendVarint(binary.AppendVarint(binary.AppendVarint(s.lengths[:0], int64(len(row.Key))), int64(len(row.Value))), expiry)
		s.rowsSum.Write(s.lengths)
		s.rowsSum.Write(row.Key)
		s.rowsSum.Write(row.Value)
		return nil
	}
	bad, ok := errors.AsType[*tabular.BadRow](err)
	if !ok || bad.Fatal || !s.skipBad {
		return err
	}
	before := len(r.bad)
	if s.done.Skipped++; s.done.Skipped == 1 {
		r.bad = append(r.bad, s.BadRowsHeader()...)
	}
	r.bad = s.AppendBadRow(r.bad, bad)
	s.done.BadBytes += int64(len(r.bad) - before)
	if s.done.Skipped <= namedBadRows {
		r.notes = append(r.notes, skippedNote+bad.Error())
	}
	return nil
}

// skippedNote begins the note about a bad row. A preview leaves it out, because it skips nothing.
const skippedNote = "skipped "

func (s *fileSource) nextRound() *round {
	r := &round{rows: make([]bulk.Row, 0, roundRows)}
	for r.end == nil && !r.full() {
		r.end = s.next(r)
	}
	s.done.Line, s.done.RowsSum = s.Line(), s.rowsSum.Sum(nil)
	if r.after, r.read = s.done, s.read; r.end != nil {
		r.notes = append(r.notes, s.Remarks()...)
	}
	if r.end == io.EOF && s.done.Rows+s.done.Skipped == 0 {
		r.notes = append(r.notes, s.name+" has no rows")
	}
	return r
}

// loadFile returns the state at the end of the input.
func (j *importJob) loadFile(ctx context.Context, s *fileSource) (checkpoint, error) {
	s.Now, s.Transactional = time.Unix(j.saved.Began, j.saved.BeganNanos), j.cluster.Transactional
	s.PrefixBytes = len(j.keyspace.TxnPrefix)
	var size uint64
	if s.regular {
		size = uint64(s.info.Size())
		if err := j.continueFile(ctx, s); err != nil {
			return checkpoint{}, err
		}
	}
	bad, err := j.openBadFile(s)
	if err != nil {
		return checkpoint{}, err
	}
	defer bad.close()
	s.done = j.saved
	last, err := j.load(ctx, size, s.nextRound, func(r *round) error { return bad.append(r.bad) })
	switch {
	case err != nil:
		return checkpoint{}, j.interrupted(err)
	case last.end == io.EOF:
		return last.after, nil
	case errors.As(last.end, new(*tabular.BadRow)):
		return checkpoint{}, j.stoppedAtBadRow(s, last)
	}
	return checkpoint{}, j.interrupted(last.end)
}

// continueFile checks that the file is that of the earlier run, and reads up to its checkpoint. It
// compares the rows too, because they depend on the flags, and because a corrected file has no sum.
func (j *importJob) continueFile(ctx context.Context, s *fileSource) error {
	size, sum := s.info.Size(), xxhash.New()
	for at := int64(0); at < size && ctx.Err() == nil; at += roundBytes {
		j.progress.Set("checking", 0, uint64(at), uint64(size))
		if _, err := io.Copy(sum, io.NewSectionReader(s.file, at, roundBytes)); err != nil {
			return err
		}
	}
	if ctx.Err() != nil {
		return outOfTime()
	}
	if j.saved.FileSum != nil && !bytes.Equal(j.saved.FileSum, sum.Sum(nil)) {
		return cannotContinue(s.name + " has changed since")
	}
	if j.saved.FileSum = sum.Sum(nil); j.saved.Line == 0 {
		return nil
	}
	if j.saved.Skipped > 0 && !j.skipBad {
		return command.Advise(cannotContinue("it has skipped bad rows"), "--skip-bad to continue, or --restart")
	}

	r, written := new(round), newRecheck(j.cluster)
	for s.done.Rows+s.done.Skipped < j.saved.Rows+j.saved.Skipped && s.next(r) == nil {
		if ctx.Err() != nil {
			return outOfTime()
		}
		if r.full() {
			if err := written.add(ctx, r); err != nil {
				return err
			}
			*r = round{rows: r.rows[:0]}
			j.progress.Set("finding the place", s.done.Rows, s.read, 0)
		}
	}
	if !bytes.Equal(s.rowsSum.Sum(nil), j.saved.RowsSum) || s.done.Skipped != j.saved.Skipped {
		return cannotContinue(fmt.Sprintf("the rows up to line %d or the flags have changed since", j.saved.Line))
	}
	if err := written.finish(ctx, r); err != nil {
		return err
	}
	j.progress.Notef("continuing after line %d; --restart would begin at the first row", s.Line())
	return nil
}

// stoppedAtBadRow allows the next run a changed file, and says what is written.
func (j *importJob) stoppedAtBadRow(s *fileSource, last *round) (err error) {
	if j.saved.FileSum = nil; j.saved.Line == 0 && last.after.Skipped == 0 {
		err = j.forget()
	} else {
		err = j.save(j.saved)
	}
	if err != nil {
		return err
	}
	try := "correct the row, and run the same command to go on"
	if !s.regular {
		try = "correct the row, and import all of the input again, because a pipe cannot continue"
	}
	if bad, _ := errors.AsType[*tabular.BadRow](last.end); !bad.Fatal {
		try += "; or add --skip-bad"
	}
	state := "Nothing was written"
	if last.after.Rows > 0 {
		state = fmt.Sprintf("The import has written the %s before this line, and has stopped", command.Count(int(last.after.Rows), "row"))
	}
	return command.Advise(fmt.Errorf("%s: %w. %s", s.name, last.end, state), try)
}
