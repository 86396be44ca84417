package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
)

// previewTimeout keeps a region without a leader from delaying the question. The result of the promotion
// names every stopped keyspace in any case.
const previewTimeout = 3 * time.Second

func (p *promoter) etcdKeyspaces() []keyspace.Keyspace {
	return slices.DeleteFunc(slices.Clone(p.catalog.Keyspaces), func(k keyspace.Keyspace) bool { return !k.Etcd() || !area.Exists(&k) })
}

// inEtcdKeyspaces calls do for each of them, with the time of its last recovery at the source.
func (p *promoter) inEtcdKeyspaces(ctx context.Context, all []keyspace.Keyspace, do func(context.Context, int, *client.Client, client.Timestamp) error) error {
	return Options{Parallel: keyspacesAtOnce}.each(ctx, len(all), func(ctx context.Context, i int) error {
		recovery := client.Timestamp(p.catalog.Standby.Source.Recovered[all[i].ID])
		err := p.cluster.InKeyspace(all[i].Name, func(c *client.Client) error {
			return bulk.Retry(ctx, func() error { return do(ctx, i, c, recovery) })
		})
		if err != nil {
			return fmt.Errorf("restart the history of keyspace %q: %w", all[i].Name, err)
		}
		return nil
	})
}

// previewHistories fails if the clocks forbid new histories, and finds the keyspaces that will get none.
func (p *promoter) previewHistories(ctx context.Context) error {
	all := p.etcdKeyspaces()
	if len(all) > 0 && !p.o.AllowFuture {
		if err := etcdstore.CheckClocks(ctx, p.cluster.KV); isFinal(err) {
			return problem.NotMet("correct the clocks, or add --allow-future to serve at once", "the standby is not promoted, because its timestamps "+
				"differ from this machine's clock by over a minute, so revisions of etcd's API could repeat after a later restore")
		} else if err != nil {
			return err
		}
	}

	brief, cancel := context.WithTimeout(ctx, previewTimeout)
	defer cancel()
	stopped := make([]bool, len(all))
	_ = p.inEtcdKeyspaces(brief, all, func(ctx context.Context, i int, c *client.Client, recovery client.Timestamp) (err error) {
		stopped[i], err = etcdstore.WasStopped(ctx, c, recovery)
		return err
	})

	p.stopped = nil
	for i, k := range all {
		if stopped[i] {
			p.stopped = append(p.stopped, k.Name)
		}
	}
	return ctx.Err()
}

// restartHistories prepares the etcd keyspaces. See etcdstore.Promote for ahead.
func (p *promoter) restartHistories(ctx context.Context, ahead time.Duration) error {
	all := p.etcdKeyspaces()
	revisions := make([]int64, len(all))
	if err := p.whileInCharge(ctx, func(ctx context.Context) error {
		return p.inEtcdKeyspaces(ctx, all, func(ctx context.Context, i int, c *client.Client, recovery client.Timestamp) (err error) {
			revisions[i], err = etcdstore.Promote(ctx, c, recovery, ahead)
			return err
		})
	}); err != nil {
		return err
	}

	p.revisions, p.stopped = make(map[string]int64), nil
	for i, k := range all {
		if revisions[i] != 0 {
			p.revisions[k.Name] = revisions[i]
		} else {
			p.stopped = append(p.stopped, k.Name)
		}
	}
	return nil
}

// whileInCharge calls do with a context that ends batchTimeout after the scheduler has last confirmed this
// process. A load that ends a promotion waits for longer, so a paused promotion cannot change its rows.
func (p *promoter) whileInCharge(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	expiry := time.AfterFunc(batchTimeout, func() {
		cancel(problem.NotMet("the same command again", "the promotion has not reached a scheduler for %v", batchTimeout))
	})
	defer expiry.Stop()
	if err := p.confirm(ctx); err != nil {
		return causeOr(ctx, err)
	}

	go func() {
		for env.Real().Sleep(ctx, standby.ReportInterval) == nil {
			asked := time.Now()
			if err := p.confirm(ctx); err == nil {
				expiry.Reset(batchTimeout - time.Since(asked))
			} else if errors.Is(err, standby.ErrSuperseded) {
				cancel(err)
			}
		}
	}()
	return causeOr(ctx, do(ctx))
}

// causeOr replaces an error by the reason why ctx has ended, if it has.
func causeOr(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}
