package embedded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/flotillakv/flotilla/scheduler/server"
)

// offsetFile holds the port offset of a cluster of several schedulers. They find each other only
// at the ports of their first start.
const offsetFile = "port-offset"

// Schedulers returns the running schedulers in the order of their directories.
func (c *Cluster) Schedulers() []*server.Server {
	if running := c.schedulers.Load(); running != nil {
		return slices.Clone(*running)
	}
	return nil
}

// Scheduler returns the scheduler that leads, or else the first. It returns nil while they are stopped.
func (c *Cluster) Scheduler() *server.Server {
	running := c.Schedulers()
	if len(running) == 0 {
		return nil
	}
	return running[max(0, slices.IndexFunc(running, (*server.Server).Leading))]
}

// StartScheduler starts all schedulers again after StopScheduler, at the same addresses.
func (c *Cluster) StartScheduler(ctx context.Context) error {
	return c.change(func() error {
		if c.Scheduler() != nil {
			return errors.New("the scheduler runs already")
		}
		running, err := c.startSchedulers(ctx)
		if err != nil {
			_ = closeSchedulers(context.WithoutCancel(ctx), running) // report the first error
			return err
		}
		c.schedulers.Store(&running)
		for _, s := range running {
			go c.watch(s.Done())
		}
		return nil
	})
}

func (c *Cluster) startSchedulers(ctx context.Context) (running []*server.Server, err error) {
	for i := range c.options.Schedulers {
		addr := c.options.addr(schedulerPort + i*schedulerPorts)
		if c.endpoints != nil {
			addr = c.endpoints[i]
		}
		s, err := server.Start(ctx, c.options.scheduler(i, addr))
		if err != nil {
			return running, err
		}
		running = append(running, s)
	}
	if len(running) == 1 {
		return running, nil
	}
	waited := poll(ctx, func() bool {
		joined := true
		for _, s := range running {
			select {
			case err = <-s.Done():
				return true
			default:
				joined = joined && s.ClusterID() != 0
			}
		}
		return joined && slices.ContainsFunc(running, (*server.Server).Leading)
	})
	return running, cmp.Or(err, waited)
}

// StopScheduler closes all schedulers and leaves the stores running.
func (c *Cluster) StopScheduler(ctx context.Context) error {
	return c.change(func() error {
		running := c.schedulers.Swap(nil)
		if running == nil {
			return errors.New("the scheduler does not run")
		}
		return closeSchedulers(ctx, *running)
	})
}

func closeSchedulers(ctx context.Context, running []*server.Server) error {
	errs := make([]error, len(running))
	var closing sync.WaitGroup
	for i, s := range running {
		closing.Go(func() { errs[i] = s.Close(ctx) })
	}
	closing.Wait()
	return errors.Join(errs...)
}

// checkOffset rejects another port offset than the one that the directory has recorded.
func (o Options) checkOffset() error {
	text, err := os.ReadFile(filepath.Join(o.Dir, offsetFile))
	if recorded := strings.TrimSpace(string(text)); err == nil && recorded != "" && recorded != strconv.Itoa(o.PortOffset) {
		return &BadDir{o.Dir, fmt.Sprintf("holds several schedulers, which know each other at port offset %s: start them there", recorded)}
	}
	return nil
}

func (o Options) recordOffset() error {
	if o.Schedulers == 1 {
		return nil
	}
	return os.WriteFile(filepath.Join(o.Dir, offsetFile), fmt.Appendln(nil, o.PortOffset), 0o600)
}
