package embedded

import (
	"context"
	"errors"
	"fmt"

	"github.com/flotillakv/flotilla/kv/node"
)

var errClosed = errors.New("the cluster is closed")

// StartStore starts store i, counted from 0, again after KillStore.
func (c *Cluster) StartStore(ctx context.Context, i int) error {
	return c.change(func() error {
		if i < 0 || i >= len(c.stores) || c.Store(i) != nil {
			return fmt.Errorf("the cluster has no stopped store at index %d", i)
		}
		o := c.options.store(i)
		o.Config.PD.Endpoints = c.Endpoints()
		s, err := node.Start(ctx, o)
		var taken *node.AddressTaken
		if errors.As(err, &taken) && taken.Ours == 0 { // an empty directory at a known store's address
			return missingDir(o.Config.Storage.DataDir, fmt.Sprintf("it held store %d", taken.Store))
		}
		if err != nil {
			return err
		}
		c.stores[i].Store(s)
		go c.watch(s.Done())
		return nil
	})
}

// KillStore stops store i, counted from 0, without draining it: see [node.Node.Kill].
func (c *Cluster) KillStore(ctx context.Context, i int) error {
	return c.change(func() error {
		if c.Store(i) == nil {
			return fmt.Errorf("the cluster has no running store at index %d", i)
		}
		return c.stores[i].Swap(nil).Kill(ctx)
	})
}

// change starts or stops one member at a time, unless the cluster is closed.
func (c *Cluster) change(do func() error) error {
	c.changing.Lock()
	defer c.changing.Unlock()
	if c.watching.Err() != nil {
		return errClosed
	}
	return do()
}

// watch passes a member's fatal error to Done.
func (c *Cluster) watch(done <-chan error) {
	select {
	case err := <-done:
		select {
		case c.failed <- err:
		default: // as many errors wait as the cluster has members
		}
	case <-c.watching.Done():
	}
}
