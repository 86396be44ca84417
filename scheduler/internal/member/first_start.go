package member

import (
	"os"

	"github.com/pkg/errors"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.uber.org/zap"
)

const (
	joinedFile  = "JOINED"  // exists once the etcd member was ready for the first time
	joiningFile = "JOINING" // exists from a request to join until then
)

// removeUnusedEtcd removes an etcd member whose first start was interrupted before it wrote a vote, an
// entry or a snapshot. etcd would take it for an existing member, find it in no cluster, and
// wait forever. It also removes a learner whose join was interrupted.
func (d *Dir) removeUnusedEtcd() error {
	if joined, _ := d.Has(joinedFile); joined || !d.joining() && !isUnusedLog(d.etcdLog()) {
		return nil
	}
	return errors.Wrapf(os.RemoveAll(d.etcd()), "data directory %s: clean up an interrupted first start", d.Path())
}

// isUnusedLog reports whether a write-ahead log is missing, or holds no term, vote or entry.
func isUnusedLog(dir string) bool {
	if !wal.Exist(dir) {
		return true
	}
	none := uint64(0)
	w, err := wal.OpenForRead(zap.NewNop(), dir, &walpb.Snapshot{Index: &none, Term: &none})
	if err != nil {
		return false // it was used; etcd reports the error
	}
	defer w.Close()
	_, state, entries, err := w.ReadAll()
	if err != nil {
		return false // likewise
	}
	return state.GetTerm() == 0 && state.GetVote() == 0 && len(entries) == 0
}

// markJoined remembers that the member is in its cluster.
func (d *Dir) markJoined() error {
	if joined, _ := d.Has(joinedFile); joined {
		return nil
	}
	if err := d.Write(joinedFile, nil); err != nil || !d.joining() {
		return err
	}
	return d.Remove(joiningFile)
}

func (d *Dir) joining() bool {
	joining, _ := d.Has(joiningFile)
	return joining
}
