package data

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/etcdsource"
	"github.com/flotillakv/flotilla/etcd/etcdsnapshot"
)

func (im *importer) fromSnapshot(ctx context.Context, prefix []byte) error {
	file, err := im.openSnapshot(ctx)
	if err != nil {
		return err
	}
	defer file.Close()

	hasKeys := func(ctx context.Context, prefix []byte) (bool, error) {
		for _, err := range file.Keys(ctx, prefix) {
			return err == nil, err
		}
		return false, nil
	}
	if err := command.Prefix(im.prefix).Check(ctx, im.con, hasKeys); err != nil {
		return err
	}

	source := etcdsource.NewSnapshot(ctx, file, prefix)
	defer source.Close()
	if im.keepRevisions {
		sizes := im.newSizeCheck()
		if err := sizes.checkFile(ctx, file, prefix); err != nil {
			return err
		}
		return im.moveEtcd(ctx, source, file.Revision, sizes, endSnapshotMove)
	}

	source.NoExpiry = im.table.NoExpiry
	return im.copyEtcd(ctx, source, &file.Revision, []any{file.Sum, prefix})
}

// openSnapshot checks the whole file, and says what the copy will lack.
func (im *importer) openSnapshot(ctx context.Context) (*etcdsnapshot.File, error) {
	defer command.LimitMemory(0)()

	if im.stateDir != "" {
		if err := os.MkdirAll(im.stateDir, 0o700); err != nil {
			return nil, err
		}
	}

	file, err := etcdsnapshot.Open(ctx, im.snapshotPath, cmp.Or(im.stateDir, etcdsnapshot.TempDir()))
	unopened, _ := errors.AsType[*fs.PathError](err)
	switch {
	case err != nil && ctx.Err() != nil:
		return nil, outOfTime()
	case unopened != nil && unopened.Path == im.snapshotPath && unopened.Op != "read":
		return nil, command.Usage(err)
	case err != nil:
		return nil, fmt.Errorf("%s: %w", im.snapshotPath, err)
	}

	if !file.Verified {
		im.con.Notef("%s has no checksum, so damage within a key or a value cannot be detected; "+
			"if it is a member's db, it may also lack the last writes, which are only in that member's log", im.snapshotPath)
	}
	if file.LostLeases > 0 {
		im.con.Notef("the snapshot has %s whose lease etcd has lost; such keys never expire, there or here",
			command.Count(file.LostLeases, "key"))
	}
	if file.Users > 0 {
		im.con.Notef("the snapshot has %s of etcd, but users and roles are not imported; see flotilla app add",
			command.Count(file.Users, "user"))
	}
	return file, nil
}

// endSnapshotMove is the moveEnd of a snapshot. Its etcd may have gone on, unless the user denies that.
func endSnapshotMove(_ context.Context, m *etcdMove) error {
	m.lastRevision, m.result.Changed = m.result.Revision, !m.clientsStopped
	if m.result.Changed && !m.dryRun {
		m.skipRevisions()
	}
	return nil
}
