package backup

import (
	"context"

	"github.com/flotillakv/flotilla/internal/etcdstore"
	"github.com/flotillakv/flotilla/kv/client"
)

// repairEtcd repairs a restored keyspace. A backup copies rows without knowing their format, so it
// has any damage that the keyspace had. REQUIRES: the rows are still those of the backup, because
// a change without an entry in the keyspace's journal counts as damage.
func (r *restoration) repairEtcd(ctx context.Context, c *client.Client, name string) error {
	repairs, err := etcdstore.Repair(ctx, c, etcdstore.RebuildOptions{})
	for _, line := range repairs.Summary() {
		r.notef("repairing keyspace %q; %s", name, line)
	}
	return err
}
