package data

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/etcdsource"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/keyspaces"
	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// revisionGap separates a keyspace from an etcd that has changed during the import, and may still be
// changing. Otherwise a watcher that has seen etcd's later revisions would skip the keyspace's.
const revisionGap = 1_000_000_000

// movedJSON is the result of an import with --keep-revisions.
type movedJSON struct {
	importJSON
	Leases  int  `json:"leases"`
	Changed bool `json:"etcd_changed"` // etcd has later revisions, which the copy lacks
}

// moveSource is a running etcd or a snapshot. etcdsource.Reader describes the methods.
type moveSource interface {
	NextExact(context.Context) (*mvccpb.KeyValue, error)
	Leases(context.Context) ([]int64, error)
	TimeToLive(ctx context.Context, id int64) (granted, remaining int64, _ error)
}

// A moveEnd follows the copy, and sets the etcdMove's lastRevision.
type moveEnd func(context.Context, *etcdMove) error

// etcdMove is one run of an import with --keep-revisions.
type etcdMove struct {
	*importer
	source   moveSource
	end      moveEnd
	target   *etcdstore.Import // nil for --dry-run
	progress *command.Progress
	sizes    *sizeCheck

	copiedLeases map[int64]bool
	keysOfLeases map[int64]int // counts the copied keys; 0 stands for no lease
	lastRevision int64         // the revision after which the keyspace continues
	result       movedJSON
}

func (im *importer) moveEtcd(ctx context.Context, source moveSource, revision int64, sizes *sizeCheck, end moveEnd) error {
	defer command.LimitMemory(0)()

	m := &etcdMove{
		importer: im, source: source, end: end, sizes: sizes,
		copiedLeases: make(map[int64]bool), keysOfLeases: make(map[int64]int),
	}
	m.result.Revision = revision
	if err := m.run(ctx); err != nil {
		return err
	}
	sizes.warn(im.con)

	verb := "imported"
	if im.dryRun {
		verb = "would import"
	}
	return im.con.PrintResult(&im.Format, m.result, func() {
		im.con.Printf("%s %s and %s as of etcd's revision %d\n",
			verb, command.Count(int(m.result.Rows), "key"), command.Count(m.result.Leases, "lease"), revision)
	})
}

func (m *etcdMove) run(ctx context.Context) error {
	if err := m.prepareKeyspace(); err != nil {
		return err
	}

	m.progress = m.con.StartProgress(&m.Format)
	defer m.progress.Stop()
	if m.dryRun {
		return m.copyAll(ctx)
	}
	return m.AllowingEtcd().WithClients(m.Timeout, client.Options{}, m.write)
}

// prepareKeyspace creates the keyspace if it is missing. A dry run makes the same checks, and those of
// the import's first step.
func (m *etcdMove) prepareKeyspace() error {
	k, err := m.LookUpKeyspace()
	switch missing := errors.Is(err, client.ErrKeyspaceNotFound); {
	case missing && m.dryRun:
		return keyspaces.CheckCreateForImport(m.Flags)
	case missing:
		return keyspaces.CreateForImport(m.con, m.Flags)
	case err != nil:
		return err
	case !k.Etcd:
		return command.NotForEtcd(k.Name)
	case m.dryRun:
		return m.AllowingEtcd().WithClient(client.Options{}, etcdstore.CheckImport)
	}
	return nil
}

func (m *etcdMove) write(ctx context.Context, _ *scheduler.Client, c *client.Client) (err error) {
	if m.target, err = etcdstore.BeginImport(ctx, c); err != nil {
		return err
	}

	if err := m.copyAll(ctx); err != nil {
		m.progress.Notef("gateways do not serve keyspace %s until an import has finished; "+
			"the same command starts over", m.Keyspace)
		return err
	}
	return m.target.Finish(ctx, m.lastRevision)
}

func (m *etcdMove) copyAll(ctx context.Context) error {
	// Leases come first, because they expire while etcd's clients are stopped. They are listed again
	// after the keys, because a grant takes no revision, so checkSource would not notice one.
	for _, step := range []func(context.Context) error{m.copyLeases, m.copyKeys, m.copyLeases} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return m.end(ctx, m)
}

func (m *etcdMove) copyLeases(ctx context.Context) error {
	ids, err := m.source.Leases(ctx)
	if err != nil {
		return err
	}

	for _, id := range ids {
		if err := m.copyLease(ctx, id); err != nil {
			return err
		}
	}
	return nil
}

// copyLease also copies a lease that has ended since the revision. Its keys then expire in the
// keyspace, where watchers see that.
func (m *etcdMove) copyLease(ctx context.Context, id int64) error {
	if id == 0 || m.copiedLeases[id] {
		return nil
	}
	m.copiedLeases[id] = true
	m.result.Leases++

	granted, remaining, err := m.source.TimeToLive(ctx, id)
	if err != nil || m.dryRun {
		return err
	}
	return m.target.AddLease(ctx, id, granted, remaining)
}

func (m *etcdMove) copyKeys(ctx context.Context) error {
	limiter := bulk.NewLimiter(int64(m.rate.Size))
	var read uint64
	for {
		kv, err := m.source.NextExact(ctx)
		switch {
		case err == io.EOF:
			return nil
		case command.ExitCode(err) == command.ExitPrecondition && m.snapshotPath == "": // the revision is compacted
			return command.Advise(err, "stop etcd's clients and its automatic compaction, and import again")
		case err != nil:
			return err
		}

		bytes := len(kv.Key) + len(kv.Value)
		if limiter.Wait(ctx, bytes) != nil {
			return outOfTime()
		}
		if err := m.copyKey(ctx, kv); err != nil {
			return err
		}

		m.result.Rows++
		m.keysOfLeases[kv.Lease]++
		read += uint64(bytes)
		m.progress.Set("reading etcd", m.result.Rows, read, 0)
	}
}

func (m *etcdMove) copyKey(ctx context.Context, kv *mvccpb.KeyValue) error {
	if err := m.sizes.check(kv); err != nil {
		return err
	}

	if err := m.copyLease(ctx, kv.Lease); err != nil || m.dryRun {
		return err
	}
	return m.target.AddKey(ctx, kv)
}

// checkSource is the moveEnd of a running etcd. With --strict=false, it only warns of changes.
func (m *etcdMove) checkSource(ctx context.Context, source *etcdsource.Reader) error {
	present, err := source.PresentRevision(ctx)
	if err != nil {
		return err
	}

	m.lastRevision = present
	m.result.Changed = present != source.Revision
	if !m.result.Changed || m.dryRun {
		return nil
	}

	if !m.strict {
		m.progress.Notef("etcd has changed during the import: the copy has revision %d, and etcd %d; "+
			"unless only leases have expired, stop etcd's clients and import again without --strict=false, "+
			"into a new keyspace or after flotilla keyspace drop %s --now",
			source.Revision, present, m.Keyspace)
	} else if err := m.requireOnlyExpiry(ctx, source, present); err != nil {
		return err
	}

	m.skipRevisions()
	return nil
}

func (m *etcdMove) skipRevisions() {
	m.lastRevision += revisionGap
	m.progress.Notef("the keyspace continues after revision %d, so that watchers read all keys again", m.lastRevision)
}

var errEtcdWritten = command.Advise(command.NotMet("a client has changed etcd's keys during the import"),
	"stop all of etcd's clients, and run the same command again")

// requireOnlyExpiry fails unless etcd has the copied keys at a later revision, apart from those whose
// leases have ended. That happens even in an etcd without clients.
func (m *etcdMove) requireOnlyExpiry(ctx context.Context, source *etcdsource.Reader, revision int64) error {
	later, deleted := source.At(revision), maps.Clone(m.keysOfLeases)
	for {
		kv, err := later.NextExact(ctx)
		if err == io.EOF {
			break
		} else if err != nil {
			return err
		}

		if kv.ModRevision > source.Revision {
			return errEtcdWritten
		}
		deleted[kv.Lease]--
	}

	alive, err := source.Leases(ctx)
	if err != nil {
		return err
	}
	if deleted[0] > 0 || slices.ContainsFunc(alive, func(id int64) bool { return deleted[id] > 0 }) {
		return errEtcdWritten
	}
	return nil
}
