package data

import (
	"context"
	"fmt"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/etcd/etcdsnapshot"
	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// sizeCheck compares the keys of an import with --keep-revisions with the keyspace's limits.
type sizeCheck struct {
	requestBytes int // the gateways' limit for a write

	keys       int // counts those that were checked
	unwritable int // counts the keys that a client could not write again
	largest    int // the size of the largest of those keys, with its value
}

// newSizeCheck reads the gateways' limit. That is only for a warning, so the default serves if the
// scheduler does not tell.
func (im *importer) newSizeCheck() *sizeCheck {
	key, values := clusterconfig.EtcdRequestBytes, make(clusterconfig.Values)
	_ = im.WithAPI(func(ctx context.Context, api *admin.Client) error {
		list, _, err := api.Settings(ctx)
		for _, s := range list {
			values[s.Key] = clusterconfig.Encode(s.Value)
		}
		return err
	})
	return &sizeCheck{requestBytes: int(key.In(values, key.ByDefault()))}
}

// check returns an error if the keyspace cannot store the next key.
func (s *sizeCheck) check(kv *mvccpb.KeyValue) error {
	s.keys++
	if err := etcdstore.CheckImportedKey(kv); err != nil {
		text := fmt.Sprintf("key number %d (%s) %v", s.keys, command.Abridged(command.Printable(kv.Key)), err)
		return command.Advise(command.NotMet(text), "a --prefix that leaves it out, or remove it from etcd")
	}

	if bytes := len(kv.Key) + len(kv.Value); bytes > s.requestBytes || len(kv.Value) > etcdstore.MaxValue {
		s.unwritable, s.largest = s.unwritable+1, max(s.largest, bytes)
	}
	return nil
}

// checkFile finds such an error before the import begins, because an unfinished import leaves the
// keyspace out of service. It reads the keys only if the file has a large one.
func (s *sizeCheck) checkFile(ctx context.Context, file *etcdsnapshot.File, prefix []byte) error {
	if file.LongestKey <= etcdstore.MaxKey && file.LargestRow <= etcdstore.MaxValue {
		return nil
	}

	var trial sizeCheck
	for kv, err := range file.Keys(ctx, prefix) {
		if err == nil {
			err = trial.check(kv)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// warn names the keys that are imported, but are too large for a write.
func (s *sizeCheck) warn(con *command.Console) {
	if s.unwritable > 0 {
		con.Notef("warning: clients can read but not write again %s of up to %s, because a write can have %s and a value %s; "+
			"flotilla config set %s=SIZE raises the first limit", command.Count(s.unwritable, "key"), size(s.largest),
			size(s.requestBytes), size(etcdstore.MaxValue), clusterconfig.EtcdRequestBytes.Name)
	}
}
