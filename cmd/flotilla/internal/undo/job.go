package undo

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
)

// Options are the flags of flotilla undo. Progress and Notify must be set.
type Options struct {
	backup.Options

	Prefix          []byte
	At, PreviewedAt command.Moment

	URL, BackupID string
	Identities    []string

	Missing, NoExpiry, Txn bool

	// Abandon takes the place of At, and selects a suspended keyspace as it was last served.
	Abandon bool
}

// Job is one run of an undo. Its methods are called in the order Preview, Apply and Close.
type Job struct {
	Plan // is set by Preview

	o         Options
	cluster   bulk.Cluster
	catalog   *keyspace.Catalog
	keyspace  keyspace.Keyspace // has no name if the client has no keyspace
	batchKeys int

	journal  *bulk.Journal[Plan]
	recorded *Plan            // in the journal, or nil
	hold     *bulk.Hold       // may be nil
	backup   *backup.Snapshot // may be nil

	earlier, previewed func(context.Context) entries

	// These are for an etcd keyspace.
	etcd       *etcdstore.Undo
	lastServed client.Timestamp // 0 unless Open has found it suspended
}

// Open checks the keys of the cluster's client, and looks for an unfinished undo of them.
func Open(ctx context.Context, cluster bulk.Cluster, o Options) (*Job, error) {
	cluster.Transactional = true
	j := &Job{o: o, cluster: cluster, batchKeys: bulk.BatchRows}
	if err := bulk.Retry(ctx, func() error { return j.checkTarget(ctx) }); err != nil {
		return nil, err
	}

	journal, plans, err := bulk.OpenJournal[Plan](o.StateDir, "undo",
		cluster.Scheduler.ClusterID(), j.keyspace.Name, j.keyspace.ID, fmt.Sprintf("%x", o.Prefix))
	if err != nil {
		return nil, err
	}

	j.journal = journal
	if len(plans) > 0 {
		j.recorded = &plans[0]
	}
	return j, nil
}

// Close keeps the journal and the hold if a later run must continue.
func (j *Job) Close(ctx context.Context) {
	switch {
	case j.hold == nil:
	case j.isRecorded():
		j.hold.Leave()
	default:
		j.hold.Release(ctx)
	}

	if j.backup != nil {
		j.backup.Close()
	}
	j.journal.Close()
}

func (j *Job) notef(format string, args ...any) { j.o.Notify(fmt.Sprintf(format, args...)) }

// Summary is the result of a preview.
type Summary struct {
	Counts
	Unchanged int `json:"unchanged"`
	Expired   int `json:"expired"` // earlier keys that do not return
}

// Preview reads all keys of both snapshots, and passes each change to show. It writes nothing.
func (j *Job) Preview(ctx context.Context, show func(Action, []byte)) (s Summary, err error) {
	if err = j.prepare(ctx); err == nil {
		s, err = j.compare(ctx, "comparing", j.previewed(ctx), func(p pair, a Action) error {
			show(a, p.earlier.Key)
			return nil
		})
	}
	if err != nil {
		return s, j.explain(ctx, err)
	}
	return s, nil
}

// compare visits the keys in which the earlier snapshot differs from another.
func (j *Job) compare(ctx context.Context, step string, present entries, visit func(pair, Action) error) (s Summary, _ error) {
	progress, limiter := backup.Progress{Step: step}, bulk.NewLimiter(j.o.Rate)
	err := join(j.earlier(ctx), present, func(p pair) error {
		progress.Keys++
		progress.Bytes += uint64(p.size())
		j.o.Progress(progress)
		if err := limiter.Wait(ctx, p.size()); err != nil {
			return err
		}

		if j.o.NoExpiry {
			p.earlier = client.Entry{Key: p.earlier.Key, Value: p.earlier.Value}
		} else if expiredBy(p.earlier, j.Expiry) {
			p.earlier = client.Entry{Key: p.earlier.Key}
			s.Expired++
		}

		if a := p.action(j.o.Missing); a != "" {
			s.add(a)
			return visit(p, a)
		}
		if p.present.Value != nil {
			s.Unchanged++
		}
		return nil
	})
	return s, err
}

// Result describes a finished undo, including its interrupted runs.
type Result struct {
	Counts
	Expired  int   `json:"expired,omitempty"` // earlier keys whose deadlines have passed since the preview
	Kept     int   `json:"kept"`              // keys that have changed since the preview
	Revision int64 `json:"etcd_revision,omitempty"`
}

// Apply makes the changes of the preview, and passes the keys that have changed since to keep.
func (j *Job) Apply(ctx context.Context, keep func(key []byte)) (r Result, err error) {
	if err := j.checkServing(ctx); err != nil { // the question may have been open for long
		return r, j.explain(ctx, err)
	}

	switch err = j.record(ctx); {
	case err != nil:
	case j.Etcd():
		r, err = j.applyEtcd(ctx, keep)
	default:
		r, err = j.writeAll(ctx, j.writeKeys, keep)
	}

	if err != nil {
		return r, j.explain(ctx, err)
	}
	return r, j.Forget(ctx)
}

func (j *Job) checkServing(ctx context.Context) error {
	return bulk.Retry(ctx, func() error { return command.CheckServing(ctx, j.cluster.Scheduler) })
}

// change is a key with the value that it must get, which is nil for a deletion.
type change struct {
	client.Entry
	action Action
	kept   bool // the writer has left the key as it is
}

func (r *Result) count(c change) {
	switch {
	case c.kept:
		r.Kept++
	case c.Value != nil || c.action == Delete:
		r.add(c.action)
	case c.action == Overwrite:
		r.Expired++
		r.Delete++
	default:
		r.Expired++
	}
}

// writeAll passes the changes to write in batches.
func (j *Job) writeAll(ctx context.Context, write func(context.Context, []change) error, keep func([]byte)) (r Result, _ error) {
	var batch []change
	size := 0
	flush := func() error {
		if len(batch) == 0 {
			return nil
		}
		if err := write(ctx, batch); err != nil {
			return err
		}

		for _, c := range batch {
			r.count(c)
			if c.kept {
				keep(c.Key)
			}
		}
		batch, size = nil, 0
		return nil
	}

	_, err := j.compare(ctx, "writing", j.previewed(ctx), func(p pair, a Action) error {
		if len(batch) == j.batchKeys || size+p.size() > bulk.BatchBytes {
			if err := flush(); err != nil {
				return err
			}
		}

		// Without a copy, each change could keep a whole page of a scan in memory.
		e := client.Entry{Key: bytes.Clone(p.earlier.Key), Value: bytes.Clone(p.earlier.Value), Deadline: p.earlier.Deadline}
		batch, size = append(batch, change{Entry: e, action: a}), size+p.size()
		return nil
	})
	if err == nil {
		err = flush()
	}
	return r, err
}

// explain adds to an error what the user can do next.
func (j *Job) explain(ctx context.Context, err error) error {
	gone := errors.Is(err, client.ErrTooOld) || errors.As(err, new(*bulk.Deleted))
	switch {
	case j.isRecorded() && (gone || etcdstore.IsOutdated(err) || errors.Is(err, errMismatch)):
		return j.giveUp(ctx, err)
	case j.isRecorded():
		j.notef("the undo has not finished; the same command continues it, and --abandon gives it up")
	case gone && j.o.Abandon:
		return command.Advise(err, "an undo with --from-backup in place of --abandon, or flotilla keyspace restart-history "+
			j.keyspace.Name+" --force, which serves the keys that are left")
	case gone && j.o.URL == "":
		return command.Advise(err, backupAdvice)
	case gone:
		return command.Advise(err, "a new preview")
	}
	return err
}
