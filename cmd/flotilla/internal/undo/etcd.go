package undo

import (
	"context"
	"fmt"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
)

var errMismatch = command.NotMet("the keyspace does not have the keys that were written")

// Etcd reports whether the keyspace is for etcd's API.
func (j *Job) Etcd() bool { return j.keyspace.Etcd() }

// Suspended reports whether an earlier run has left an etcd keyspace out of service.
func (j *Job) Suspended() bool { return j.lastServed != 0 }

func (j *Job) checkEtcd(ctx context.Context) (err error) {
	if len(j.o.Prefix) > 0 || j.o.Missing {
		return command.Usage(fmt.Errorf("keyspace %s is for etcd's API, and goes back only whole: "+
			"leave out --prefix and --missing", j.keyspace.Name))
	}

	j.lastServed, err = etcdstore.CheckUndoable(ctx, j.cluster.KV, client.Timestamp(j.keyspace.RecoveredAt))
	if j.Suspended() {
		j.noteSuspended()
	}
	return explainPresent(err)
}

func (j *Job) noteSuspended() {
	j.notef("gateways do not serve keyspace %s until an undo has finished", j.keyspace.Name)
}

func explainPresent(err error) error {
	if etcdstore.IsDamaged(err) {
		return command.Advise(err, "stop the keyspace's clients, run flotilla keyspace restart-history, and then this command")
	}
	return err
}

// explainEarlier replaces the errors that seem to describe the present keyspace.
func explainEarlier(err error) error {
	if etcdstore.IsIncomplete(err) || etcdstore.IsDamaged(err) {
		return command.Advise(command.NotMet("the keyspace was incomplete or damaged at that time"), "another --at")
	}
	return err
}

// explained applies explain to the error of a sequence.
func explained(read func(context.Context) entries, explain func(error) error) func(context.Context) entries {
	return func(ctx context.Context) entries {
		return func(yield func(client.Entry, error) bool) {
			read(ctx)(func(e client.Entry, err error) bool { return yield(e, explain(err)) })
		}
	}
}

func (j *Job) openEtcd(ctx context.Context, rows etcdstore.Rows) error {
	earlier, err := etcdstore.ReadSnapshot(ctx, rows)
	if err == nil {
		err = earlier.CheckComplete()
	}
	if err != nil {
		return explainEarlier(err)
	}

	previewed, err := etcdstore.ReadSnapshot(ctx, j.rowsAt(j.Previewed))
	if err != nil {
		return explainPresent(err)
	}

	j.etcd = &etcdstore.Undo{
		Client: j.cluster.KV, ID: j.ID, At: j.At, Earlier: earlier, Previewed: previewed, NoExpiry: j.o.NoExpiry,
	}
	j.earlier, j.previewed = explained(j.etcd.Keys, explainEarlier), explained(previewed.Keys, explainPresent)
	return nil
}

func (j *Job) applyEtcd(ctx context.Context, keep func([]byte)) (Result, error) {
	if err := bulk.Retry(ctx, func() error { return j.etcd.Suspend(ctx) }); err != nil {
		return Result{}, err
	}

	r, err := j.writeAll(ctx, j.writeEtcd, keep)
	if err == nil && !j.etcd.Finished() {
		err = j.verifyEtcd(ctx)
	}
	if err == nil {
		err = bulk.Retry(ctx, func() (err error) {
			r.Revision, err = j.etcd.Finish(ctx)
			return err
		})
	}

	if err != nil && !j.etcd.Finished() {
		j.noteSuspended()
	}
	return r, err
}

func (j *Job) writeEtcd(ctx context.Context, batch []change) error {
	var keys []client.Entry
	for i := range batch {
		c := &batch[i]
		c.kept = j.etcd.MustKeep(c.Entry)
		if !c.kept {
			keys = append(keys, c.Entry)
		}
	}

	if len(keys) == 0 || j.etcd.Finished() {
		return nil
	}
	return bulk.Retry(ctx, func() error { return j.etcd.Write(ctx, keys) })
}

// verifyEtcd reads all keys back, before any client can see them.
func (j *Job) verifyEtcd(ctx context.Context) error {
	now, err := j.cluster.Now(ctx)
	if err != nil {
		return err
	}
	written, err := etcdstore.ReadSnapshot(ctx, j.rowsAt(now))
	if err != nil {
		return err
	}

	_, err = j.compare(ctx, "checking", written.Keys(ctx), func(p pair, _ Action) error {
		p.present.Deadline = p.earlier.Deadline // the lease has it, and not the key
		if same(p.earlier, p.present) || j.etcd.MustKeep(p.earlier) {
			return nil
		}
		return errMismatch
	})
	return err
}
