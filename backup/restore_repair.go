package backup

import (
	"context"
	"slices"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
)

// surveyEtcd sets r.intactEtcd, and returns the files that it has verified on the way.
//
// The journal of an etcd keyspace can be many times as large as its keys. The restarted
// history does not need the folded entries, but a repair does. So they are left out only if the
// backup's rows need no repair. Every run of a restore comes to the same result.
func (r *restoration) surveyEtcd(ctx context.Context) (verified map[int]bool, _ error) {
	if r.SkipVerify && !r.resumed { // the earlier run may have left out rows
		return nil, nil
	}

	verified, r.intactEtcd = make(map[int]bool), make(map[string]keyspace.Range)
	for _, a := range r.selected {
		if k := r.backup.Catalog.WithID(a.ID); !a.V2 || !a.Transactional || k == nil || !k.Etcd() {
			continue
		}

		unneeded, intact, err := etcdstore.SurveyCopy(ctx, r.verifyingScan(a, verified).entries, r.tempDir)
		if err != nil {
			return nil, err
		}
		if intact {
			r.intactEtcd[string(a.Start)] = keyspace.Range{
				Start: slices.Concat(a.Start, unneeded.Start), End: slices.Concat(a.Start, unneeded.End),
			}
		}
	}
	return verified, nil
}

// verifyingScan returns a scan of an area that reports its progress, and notes the files that it has read.
func (r *restoration) verifyingScan(a area.Area, verified map[int]bool) orderedScan {
	begun, unread := Progress{Step: "verifying"}, make(map[int]bool)
	for _, part := range r.backup.partsIn(a) {
		begun.TotalBytes += r.backup.Parts[part].Bytes
		unread[part] = true
	}
	m := Options{Progress: r.Progress}.meter(begun) // the rate protects only the cluster

	checked := func(part int) {
		verified[r.backup.fileOf(part)] = true
		if unread[part] {
			delete(unread, part)
			m.add(r.backup.Parts[part].Keys, r.backup.Parts[part].Bytes)
		}
	}
	return orderedScan{backup: r.backup, areas: area.List{a}, prefix: a.Start, files: r.parallel(), checked: checked}
}

// unneeded reports whether a row of a section, with the backup's prefix, need not be written. The
// cluster may have it all the same, if an earlier release or a run with SkipVerify has begun the restore.
func (r *restoration) unneeded(s *section, key []byte) bool {
	rows, intact := r.intactEtcd[string(s.from)]
	return s.etcd && intact && rows.Contains(key)
}

// allUnneeded reports whether a part has only such rows.
func (r *restoration) allUnneeded(part int) bool {
	t := r.targets[part]
	if !t.etcd || len(t.End) <= len(t.to) {
		return false
	}
	return r.unneeded(t.section, t.back(nil, t.Start)) && r.unneeded(t.section, t.back(nil, t.End))
}

// repairEtcd repairs a restored keyspace, unless surveyEtcd has found it intact. A backup copies rows
// without knowing their format, so it has any damage that the keyspace had. REQUIRES: the rows are still
// those of the backup, because a change without an entry in the keyspace's journal counts as damage.
func (r *restoration) repairEtcd(ctx context.Context, c *client.Client, name string) error {
	for _, s := range r.sections {
		if _, intact := r.intactEtcd[string(s.from)]; intact && s.etcd && s.areas[0].Keyspace == name {
			return nil
		}
	}

	repairs, err := etcdstore.Repair(ctx, c, etcdstore.RebuildOptions{TempDir: r.tempDir})
	for _, line := range repairs.Summary() {
		r.notef("repairing keyspace %q; %s", name, line)
	}
	return err
}
