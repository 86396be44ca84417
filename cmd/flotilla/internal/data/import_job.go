package data

import (
	"context"
	"io"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
)

// checkpoint is the state of an import after a round, and a record of its journal.
type checkpoint struct {
	Began      int64  `json:"began"`                 // the Unix time of the first run
	BeganNanos int64  `json:"began_nanos,omitempty"` // within that second
	Rows       uint64 `json:"rows"`
	Expired    uint64 `json:"expired,omitempty"` // among Rows

	// For a file.
	FileSum  []byte `json:"file_sum,omitempty"` // of all of it; none if the user has to correct it
	RowsSum  []byte `json:"rows_sum,omitempty"` // of the keys, values and expiry times so far
	Line     int    `json:"line,omitempty"`     // of the last row
	Skipped  uint64 `json:"skipped,omitempty"`
	BadFile  string `json:"bad_file,omitempty"`
	BadBytes int64  `json:"bad_bytes,omitempty"`

	// For etcd.
	Revision int64  `json:"revision,omitempty"`
	LastKey  []byte `json:"last_key,omitempty"`
}

// importJob is one run of an import, from either source.
type importJob struct {
	*importer
	cluster  bulk.Cluster
	progress *command.Progress
	journal  *bulk.Journal[checkpoint] // nil for a pipe

	saved checkpoint // the last one, perhaps of an earlier run
}

// runJob calls do with a job. Runs with the same identity continue each other; without one, they cannot.
func (im *importer) runJob(ctx context.Context, cluster bulk.Cluster, identity []any, do func(*importJob) error) error {
	now := time.Now()
	first := checkpoint{Began: now.Unix(), BeganNanos: int64(now.Nanosecond())}

	j := &importJob{importer: im, cluster: cluster, saved: first}
	if identity != nil {
		if im.Keyspace != "" { // not the name, which a new keyspace may have taken
			identity = append(identity, im.keyspace.ID, cluster.Transactional)
		}
		opened, records, err := bulk.OpenJournal[checkpoint](im.stateDir, "import", cluster.Scheduler.ClusterID(), identity)
		if err != nil {
			return err
		}
		defer opened.Close()
		if j.journal = opened; len(records) > 0 {
			j.saved = records[len(records)-1]
		}
	}
	if im.restart { // the file of bad rows stays this import's own
		first.BadFile = j.saved.BadFile
		j.saved = first
	}
	j.progress = im.con.StartProgress(&im.Format)
	defer j.progress.Stop()
	return do(j)
}

// cannotContinue returns the error for an unfinished import that no longer fits its checkpoint.
func cannotContinue(why string) error {
	return command.Advise(command.NotMet("an earlier run of this import has not finished, and "+why),
		"--restart to begin at the first row; the keys of the earlier run stay")
}

func (j *importJob) save(c checkpoint) error {
	if j.saved = c; j.journal == nil {
		return nil
	}
	return j.journal.Append(c)
}

// forget removes the checkpoints, so that the next run begins at the first row.
func (j *importJob) forget() error {
	if j.journal == nil {
		return nil
	}
	return j.journal.Reset()
}

// load writes the rounds that next reads, and returns the last one, whose end says why it is the last.
// It calls written for each round before it saves the checkpoint. The size of the input may be 0.
func (j *importJob) load(ctx context.Context, size uint64, next func() *round, written func(*round) error) (*round, error) {
	if err := j.save(j.saved); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	rounds, limiter := readAhead(ctx, next), bulk.NewLimiter(int64(j.rate.Size))
	for {
		var r *round
		select {
		case r = <-rounds:
		case <-ctx.Done():
			return nil, outOfTime()
		}
		if err := r.write(ctx, limiter, j.cluster.Write); err != nil {
			if ctx.Err() != nil {
				return nil, outOfTime()
			}
			return nil, err
		}
		if err := written(r); err != nil {
			return nil, err
		}
		for _, note := range r.notes {
			j.progress.Notef("%s", note)
		}
		if r.end == io.EOF {
			return r, j.forget()
		} else if r.end != nil {
			return r, nil
		}
		if err := j.save(r.after); err != nil {
			return nil, err
		}
		j.progress.Set("importing", r.after.Rows, r.read, size)
	}
}

// interrupted tells the user the state after a signal or a failure, and returns err.
func (j *importJob) interrupted(err error) error {
	next := "the same command continues the import"
	if j.journal == nil {
		next = "a pipe cannot continue, so import all of the input again"
	}
	j.progress.Notef("stopped after %s, and some later ones may be written too; %s", command.Count(int(j.saved.Rows), "row"), next)
	if client.IsOutcomeUnknown(err) {
		return command.Advise(err, "flotilla status")
	}
	return err
}
