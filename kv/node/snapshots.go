package node

import (
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/recovery"
	"github.com/flotillakv/flotilla/snap"
)

// openSnapshots opens the snapshot directory. The log determines which files are still needed
// after a crash.
func (n *Node) openSnapshots() (err error) {
	n.settings.mu.Lock()
	defer n.settings.mu.Unlock()
	n.settings.transfers, n.snapshots, err = openTransferAgent(snap.Options{
		FS:      n.host.files(),
		Dir:     n.dir.snapshots(),
		StoreID: n.ident.store,
		Config:  n.settings.config.Server.snapshots(),
		Env:     env.Real(),
		Ranges:  apply.Ranges,
		Needed:  recovery.NeedsSnapshot(n.raftLog),
		Space:   n.spaceFor,
		Logger:  n.log,
		Metrics: n.registry,
	})
	return err
}

// diskUsage describes the disk of the data directory.
func (n *Node) diskUsage() (vfs.DiskUsage, error) {
	usage, err := n.host.files().GetDiskUsage(n.dir.Path())
	return usage, errors.Wrap(err, "disk usage")
}

// freeSpace returns the available bytes on the disk of the data directory.
func (n *Node) freeSpace() (uint64, error) {
	usage, err := n.diskUsage()
	return usage.AvailBytes, err
}

// keepFree is the disk space that snapshots leave for the log and the engine.
const keepFree = 1 << 30

// spaceFor refuses snapshots that would fill the disk.
func (n *Node) spaceFor(need int64) error {
	usage, err := n.diskUsage()
	if err != nil {
		return err
	}
	if left := int64(usage.AvailBytes) - need; left < min(keepFree, int64(usage.TotalBytes/10)) {
		return errors.Errorf("%d bytes would be left on the disk", left)
	}
	return nil
}

// snapshots returns the configuration of package snap.
func (c *ServerConfig) snapshots() snap.Config {
	s := snap.DefaultConfig()
	s.Limits.Send.AtOnce, s.Limits.Receive.AtOnce = c.SnapSend, c.SnapReceive
	s.Limits.Send.BytesPerSecond, s.Limits.Receive.BytesPerSecond = int64(c.SnapRate), int64(c.SnapRate)
	return s
}
