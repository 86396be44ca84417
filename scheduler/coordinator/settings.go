package coordinator

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// maxChangesBytes is below etcd's limit for one write, and holds the limits of 10,000 stores.
const maxChangesBytes = 1 << 20

// Settings returns the settings in force.
func (c *Coordinator) Settings() *settings.Settings { return c.settings.Load() }

// SetUnconfirmed sets Settings.Unconfirmed. It lasts through changes, and is not stored.
func (c *Coordinator) SetUnconfirmed(unconfirmed bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	set := *c.Settings()
	set.Unconfirmed = unconfirmed
	c.settings.Store(&set)
	c.noteSettings()
}

// noteSettings reports the settings in force as changed. REQUIRES: c.mu.
func (c *Coordinator) noteSettings() {
	if c.o.SettingsChanged != nil {
		c.o.SettingsChanged(c.Settings())
	}
}

// Change stores what edit does to the changes of administrators, and puts it in force. If edit fails,
// nothing changes. edit may be called more than once.
func (c *Coordinator) Change(ctx context.Context, edit func(*settings.Changes) error) error {
	for {
		changes, revision, err := c.readChanges(ctx)
		if err != nil {
			return err
		}
		if err := edit(changes); err != nil {
			return err
		}
		data, err := json.Marshal(changes)
		if err != nil {
			return err
		}
		if len(data) > maxChangesBytes {
			return &settings.Invalid{Why: "the changed settings would exceed 1 MiB"}
		}
		// The condition keeps a write whose answer was lost from undoing a later one.
		revision, err = c.o.KV.Commit(ctx, storage.Txn{
			If: []storage.Cond{{Key: storage.SettingsPath, Revision: revision}}, Then: []storage.Op{storage.Put(storage.SettingsPath, data)},
		})
		switch {
		case err == nil:
			c.adopt(changes, revision)
			return nil
		case !errors.Is(err, storage.ErrConflict):
			c.unsure.Store(true)
			return err
		}
	}
}

// reload puts the stored changes in force.
func (c *Coordinator) reload(ctx context.Context) error {
	changes, revision, err := c.readChanges(ctx)
	if err == nil {
		c.adopt(changes, revision)
	}
	return err
}

func (c *Coordinator) readChanges(ctx context.Context) (*settings.Changes, int64, error) {
	item, err := c.o.KV.Get(ctx, storage.SettingsPath)
	if err != nil {
		return nil, 0, err
	}
	if item == nil {
		item = new(storage.Item)
	}
	changes, err := settings.Decode(item.Value)
	if err != nil {
		return nil, 0, &storage.Corrupt{Key: item.Key, What: err.Error()}
	}
	return changes, item.Revision, nil
}

func (c *Coordinator) adopt(changes *settings.Changes, revision int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if revision <= c.revision && c.Settings() != nil {
		return
	}
	set := c.o.Config.With(*changes)
	if old := c.Settings(); old != nil {
		set.Unconfirmed = old.Unconfirmed
	}
	c.revision = revision
	c.settings.Store(set)
	c.ctl.SetLimits(operator.LimitsOf(set))
	c.o.Cluster.SetReplicas(uint32(set.Replication.MaxReplicas))
	c.noteSettings()
}
