package data

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/etcdsource"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/quantity"
)

// etcdRows returns the keys of a running etcd or of a snapshot, in order, and then io.EOF.
type etcdRows interface {
	Next(context.Context) (bulk.Row, error)
}

// etcdRounds reads the rounds of an etcd.
type etcdRounds struct {
	etcdRows
	revision      int64
	transactional bool
	prefixBytes   int // of the keyspace
	done          checkpoint
	read          uint64 // bytes
}

// fromEtcd imports from a running etcd or from a snapshot.
func (im *importer) fromEtcd() error {
	if im.keepRevisions && im.Keyspace == "" {
		return command.Usage(errors.New("--keep-revisions needs --keyspace, with the name of a new keyspace"))
	}

	prefix, err := command.ParseBytes(im.prefix)
	if err != nil {
		return err
	}
	im.WaitLong(im.command, command.NoTimeLimit)
	ctx, cancel := context.WithTimeout(context.Background(), im.Timeout)
	defer cancel()

	if im.snapshotPath != "" {
		return im.fromSnapshot(ctx, prefix)
	}
	if err := command.Prefix(im.prefix).Check(ctx, im.con, im.etcdHasKeys); err != nil {
		return err
	}
	reader, err := etcdsource.Open(ctx, im.etcd, prefix)
	if err != nil {
		return err
	}
	defer reader.Close()
	if im.keepRevisions {
		return im.moveEtcd(ctx, reader, reader.Revision, im.newSizeCheck(), func(ctx context.Context, m *etcdMove) error {
			return m.checkSource(ctx, reader)
		})
	}

	reader.NoExpiry = im.table.NoExpiry
	return im.copyEtcd(ctx, reader, &reader.Revision, []any{reader.ClusterID, im.etcd.Endpoint, prefix})
}

// copyEtcd imports without --keep-revisions. To continue an earlier run of the same identity, it sets
// the revision that the source reads.
func (im *importer) copyEtcd(ctx context.Context, source etcdRows, revision *int64, identity []any) error {
	if im.dryRun {
		return im.previewEtcd(ctx, &etcdRounds{
			etcdRows: source, revision: *revision, transactional: im.txn, prefixBytes: im.previewPrefix(),
		})
	}

	var done checkpoint
	err := im.withBulk(im.command, func(ctx context.Context, cluster bulk.Cluster) error {
		return im.runJob(ctx, cluster, identity, func(j *importJob) (err error) {
			*revision = cmp.Or(j.saved.Revision, *revision)
			done, err = j.loadEtcd(ctx, source, *revision)
			return err
		})
	})
	if errors.Is(err, command.ErrOnlyForEtcd) {
		return command.Advise(err, "--keep-revisions, which imports into such a keyspace")
	}
	if err != nil {
		return err
	}
	return im.printResult(done)
}

// etcdHasKeys is the command.KeyFinder of the source.
func (im *importer) etcdHasKeys(ctx context.Context, prefix []byte) (bool, error) {
	reader, err := etcdsource.Open(ctx, im.etcd, prefix)
	if err != nil {
		return false, err
	}
	defer reader.Close()

	reader.NoExpiry = true
	if _, err = reader.Next(ctx); err == io.EOF {
		return false, nil
	}
	return err == nil, err
}

func (j *importJob) loadEtcd(ctx context.Context, reader etcdRows, revision int64) (checkpoint, error) {
	if j.saved.Revision != 0 {
		if err := j.continueEtcd(ctx, reader); err != nil {
			return checkpoint{}, err
		}
		j.progress.Notef("continuing at etcd's revision %d after %s; --restart would copy the present revision", revision, command.Count(int(j.saved.Rows), "key"))
	}
	j.saved.Revision = revision
	s := &etcdRounds{etcdRows: reader, transactional: j.cluster.Transactional, prefixBytes: len(j.keyspace.TxnPrefix), done: j.saved}
	last, err := j.load(ctx, 0, func() *round { return s.nextRound(ctx) }, func(*round) error { return nil })
	if err == nil && last.end == io.EOF {
		return last.after, nil
	}
	if err == nil {
		if entry, _ := errcode.Of(last.end); entry.Code == errcode.FailedPrecondition { // a repetition would not help
			return checkpoint{}, fmt.Errorf("stopped after %s: %w", command.Count(int(last.after.Rows), "key"), last.end)
		}
		err = last.end
	}
	return checkpoint{}, j.interrupted(err)
}

// continueEtcd reads the revision of the earlier run up to its checkpoint, and checks that the
// cluster still has those keys.
func (j *importJob) continueEtcd(ctx context.Context, reader etcdRows) error {
	r, written := new(round), newRecheck(j.cluster)
	for read := new(checkpoint); bytes.Compare(read.LastKey, j.saved.LastKey) < 0; {
		row, err := reader.Next(ctx)
		if err == io.EOF || err == nil && bytes.Compare(row.Key, j.saved.LastKey) > 0 {
			return cannotContinue("etcd has other keys at its revision now")
		}
		if err != nil {
			return err
		}

		read.LastKey = row.Key
		if row.Expires == 0 { // the copy of a key expires even if etcd renews its lease
			r.add(row, read)
		}
		if r.full() {
			if err := written.add(ctx, r); err != nil {
				return err
			}
			r = new(round)
			j.progress.Set("finding the place", read.Rows, 0, 0)
		}
	}
	return written.finish(ctx, r)
}

func (s *etcdRounds) nextRound(ctx context.Context) *round {
	r := new(round)
	for r.end == nil && !r.full() {
		var row bulk.Row
		if row, r.end = s.Next(ctx); r.end == nil {
			r.end = s.check(row)
		}
		if r.end == nil {
			row.SetExpiry(row.Expiry(), s.transactional)
			r.add(row, &s.done)
			s.done.LastKey = row.Key
		}
	}
	s.read += uint64(r.size)
	r.after, r.read = s.done, s.read
	return r
}

// check rejects what the cluster cannot store.
func (s *etcdRounds) check(row bulk.Row) error {
	limits := request.DefaultLimits()
	limits.KeyBytes -= s.prefixBytes
	if len(row.Key) > limits.KeyBytes || len(row.Value) > limits.ValueBytes {
		return command.Advise(command.NotMet(fmt.Sprintf("key number %d has %s and a value of %s, but the limits are %s and %s", s.done.Rows+1,
			size(len(row.Key)), size(len(row.Value)), size(limits.KeyBytes), size(limits.ValueBytes))),
			"a --prefix that leaves it out, or remove it from etcd and add --restart")
	}
	return nil
}

func size(bytes int) string { return quantity.Size(bytes).Rounded() }
