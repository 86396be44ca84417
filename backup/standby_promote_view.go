package backup

import (
	"cmp"
	"context"
	"time"

	"github.com/flotillakv/flotilla/internal/clustertime"
	"github.com/flotillakv/flotilla/internal/standby/promotion"
)

// observe returns what the next decision of a promotion needs.
func (p *promoter) observe(ctx context.Context) (v promotion.View, err error) {
	if p.catalog, err = p.cluster.ReadCatalog(ctx); err != nil {
		return v, err
	}
	v.Standby, v.InCharge = p.catalog.Standby, p.catalog.Standby.Follower == p.identity.Follower

	switch {
	case !v.Standby.Follows() || !v.Standby.Reached.IsSet():
	case p.source != nil:
		v.Backups, err = p.lookAtBackups(ctx)
	default:
		v.Follower, err = p.lookAtFollower(ctx)
	}
	if err != nil {
		return v, err
	}

	// ClusterTime keeps this machine's date if that is nearly right. A timestamp is more exact, unless it stands still.
	now, err := p.cluster.Now(ctx)
	v.Timestamp, v.Elapsed, v.Date = uint64(now), time.Since(p.began), p.catalog.ClusterTime(time.Now()).Round(0)
	if now.Time().After(v.Date) && clustertime.Close(now.Time(), v.Date) {
		v.Date = now.Time()
	}
	return v, err
}

// lookAtBackups continues at the end that the last look has found.
func (p *promoter) lookAtBackups(ctx context.Context) (*promotion.Backups, error) {
	state := &p.catalog.Standby
	found := promotion.Backups{End: cmp.Or(state.Next, state.Reached)}
	switch {
	case p.stuck != nil:
		found.Obstacle = p.stuck.Error()
		return &found, nil
	case p.backups != nil && !p.run.NeedsBackups():
		return p.backups, nil
	case p.backups != nil && p.backups.End.Cluster == found.End.Cluster && p.backups.End.At > found.End.At:
		found.End, found.Final = p.backups.End, p.backups.Final
	}

	end, obstacle, err := p.source.wholeEnd(ctx, found.End)
	if err != nil {
		return nil, p.withoutURL(err)
	}
	if end != nil {
		if found.End, found.Final = end.to, 0; end.to.Final {
			found.Final = end.catalog.Standby.Final
		}
	}
	if obstacle != nil {
		found.Obstacle = obstacle.Error()
	}
	p.backups = &found
	return p.backups, nil
}

func (p *promoter) lookAtFollower(ctx context.Context) (f promotion.Follower, _ error) {
	role, err := p.cluster.Role(ctx)
	if err != nil || role.Follower == nil {
		return f, err
	}

	duration := func(seconds float64) time.Duration { return time.Duration(seconds * float64(time.Second)) }
	shown := role.Follower
	f.Silent, f.Problem = duration(shown.SilentSeconds), shown.Problem
	if shown.CurrentSeconds != nil {
		f.Current = new(duration(*shown.CurrentSeconds))
	}
	if shown.Newest != nil {
		f.Newest = promotion.Layer{At: shown.Newest.End, Final: shown.Newest.Final}
	}
	return f, nil
}
