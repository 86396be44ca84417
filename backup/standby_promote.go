package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/bulk"
	"github.com/flotillakv/flotilla/internal/etcdstore"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// DefaultClockDifference is how far the source's clock may be ahead, unless PromoteOptions say otherwise.
const DefaultClockDifference = 5 * time.Second

const (
	// timestampLead is how far timestamps run ahead of their clock after a scheduler of 0.6.0 is elected.
	timestampLead = 3 * time.Second

	// maxSourceLead is the longest that a promotion waits for a moment in the standby's future.
	maxSourceLead = time.Minute
)

// A planned promotion waits this long for the source's last layer, and any other for a follower that
// is applying layers.
var (
	plannedTimeout  = time.Minute
	followerTimeout = 10 * time.Second
)

// PromoteOptions configure Promote.
type PromoteOptions struct {
	Options

	// Identities are secret keys of age, for encrypted backups.
	Identities []string

	// Planned makes Promote wait for a layer from after its own beginning, in which the source is demoted.
	// If that takes more than a minute, Promote fails and changes nothing.
	Planned bool

	// ClockDifference is how far the source's clock may be ahead of the standby's. Promote waits that
	// long, so that later timestamps and revisions of etcd's API exceed those that the source has given out.
	ClockDifference time.Duration

	// WithoutPermissions leaves permissions off although the source has them on. Otherwise Promote
	// turns them on, and fails if it cannot.
	WithoutPermissions bool

	// Confirm is called with the moment and the warnings before anything changes, and its error ends
	// the promotion. While the source's backup grows, the standby may reach a later moment. It may be nil.
	Confirm func(Promotion) error
}

// Promotion describes a promotion.
type Promotion struct {
	Reached

	// Lossless means that a planned promotion has found the source's last write.
	Lossless bool `json:"lossless,omitempty"`

	// Warnings has a sentence for each thing that the standby lacks, or that needs the operator.
	Warnings []string `json:"warnings,omitempty"`

	// EtcdRevisions has the new revision of each etcd keyspace, by name.
	EtcdRevisions map[string]int64 `json:"etcd_revisions,omitempty"`

	// Earlier means that the promotion had finished before this call.
	Earlier bool `json:"earlier,omitempty"`
}

// promoter is one run of Promote.
type promoter struct {
	*standbyJob
	o      PromoteOptions
	behind string // why the backups may have later changes than the standby can reach, or ""
}

// Promote lets a standby serve applications, or continues a promotion that was interrupted. The
// cluster then has exactly the source's transactional keys of one moment. It needs an administrator.
//
// With a URL, Promote first applies the layers that the standby lacks. If the URL is empty, it needs
// neither the backups nor their key, but only a running follower can finish a step that is open.
//
// Keys keep their deadlines. In an etcd keyspace, leases get their full time again, and the
// history starts again above all revisions of the source. Nothing stops the source, unless it is demoted.
func Promote(ctx context.Context, cluster Cluster, url string, o PromoteOptions) (Promotion, error) {
	f, err := openStandbyJob(ctx, cluster, url, StandbyOptions{Options: o.Options, Identities: o.Identities})
	if err != nil {
		return Promotion{}, err
	}
	defer f.close(ctx)
	f.identity.Promotion = true
	p := &promoter{standbyJob: f, o: o}

	catalog, goal, err := p.preview(ctx)
	if err != nil {
		return Promotion{}, err
	}
	if !catalog.Standby.Follows() {
		return Promotion{Reached: reachedAt(goal), Earlier: true}, nil
	}
	if catalog.Standby.Next.Load {
		p.notef("the standby is comparing all keys with a new chain, and the promotion has to wait for that")
	}
	if o.Confirm != nil {
		if err := o.Confirm(p.describe(catalog, goal)); err != nil {
			return Promotion{}, err
		}
	}

	if err := p.protectKeys(ctx, catalog); err != nil {
		return Promotion{}, err
	}
	if _, err := f.cluster.ChangeRole(ctx, standby.Request{Action: standby.Promote}); err != nil {
		return Promotion{}, err
	}
	result, err := p.finish(ctx, goal)
	if err != nil {
		f.notef("the promotion has not finished, and the standby no longer follows; the same command continues")
	}
	return result, err
}

// preview returns the position that a promotion would reach, and rejects what cannot succeed.
func (p *promoter) preview(ctx context.Context) (*keyspace.Catalog, keyspace.Position, error) {
	now, err := p.cluster.Now(ctx)
	if err != nil {
		return nil, keyspace.Position{}, err
	}
	if p.source == nil && !p.o.Planned {
		if err := p.awaitLastLayer(ctx); err != nil {
			return nil, keyspace.Position{}, err
		}
	}

	// An earlier layer may show a demotion that was called off, after which the source has taken writes.
	recent := now.Time().Add(p.clockDifference())
	for began, noted := time.Now(), false; ; noted = true {
		catalog, err := p.cluster.ReadCatalog(ctx)
		if err != nil {
			return nil, keyspace.Position{}, err
		}

		state := &catalog.Standby
		goal, err := p.goal(ctx, state)
		hasLastWrite := goal.Final && timeOf(goal.At).After(recent)
		switch {
		case err != nil || !p.o.Planned || hasLastWrite || !state.Follows():
			return catalog, goal, err
		case time.Since(began) > plannedTimeout+p.clockDifference() || state.Sealed:
			return nil, goal, errNotFinal(goal)
		case !noted:
			p.notef("waiting for the next layer of the demoted source")
		}
		if err := env.Real().Sleep(ctx, pollInterval/2); err != nil {
			return nil, goal, err
		}
	}
}

func (p *promoter) clockDifference() time.Duration {
	return cmp.Or(max(p.o.ClockDifference, 0), DefaultClockDifference)
}

func errNotFinal(at keyspace.Position) error {
	const advice = "flotilla standby demote at the source, and flotilla status in both clusters; or no --planned, which may lose writes"
	if at.Final {
		return problem.NotMet(advice, "the standby is not promoted, because it has no layer after %s that shows that the source is still demoted", showTime(at.At))
	}
	return problem.NotMet(advice, "the standby is not promoted, because the source was not demoted by %s, the last moment that the standby can reach", showTime(at.At))
}

// awaitLastLayer waits briefly until the follower has looked at the URL, and has found nothing new.
// Otherwise it sets p.behind.
func (p *promoter) awaitLastLayer(ctx context.Context) error {
	const advice = "; with the URL, this command applies them first"
	for began := time.Now(); ; {
		asked := time.Since(began)
		role, err := p.cluster.Role(ctx)
		if err != nil || role.Role != admin.RoleStandby || role.Reached.Timestamp == 0 {
			return err
		}

		switch f := role.Follower; {
		case f.CurrentSeconds != nil && *f.CurrentSeconds < asked.Seconds():
			return nil
		case f.SilentSeconds > standby.TakeoverAfter.Seconds():
			p.behind = "the backups may have later layers, because the follower is not running" + advice
		case f.Problem != "":
			p.behind = "the backups may have later changes, because the follower reports this: " + f.Problem
		case asked > followerTimeout:
			p.behind = "the backups have later layers, which the follower is still applying" + advice
		}
		if p.behind != "" {
			return nil
		}
		if err := env.Real().Sleep(ctx, pollInterval/10); err != nil {
			return err
		}
	}
}

func (p *promoter) goal(ctx context.Context, state *keyspace.Standby) (goal keyspace.Position, err error) {
	switch {
	case state.Role == keyspace.Serving && state.Reached.IsSet():
		return state.Reached, nil
	case state.Role == keyspace.Demoted:
		return goal, problem.NotMet("flotilla standby resume, if no other cluster has taken its place", "the cluster is demoted, and is no standby")
	case state.Role == keyspace.Serving:
		return goal, problem.NotMet("--client-dir with the standby's administrator", "the cluster is serving applications, and is no standby")
	case !state.Reached.IsSet():
		return goal, problem.NotMet("again when flotilla status shows that the load has ended", "the standby has not loaded a backup yet")
	}

	goal = cmp.Or(state.Next, state.Reached)
	switch {
	case p.source != nil && !state.Sealed:
		goal, err = p.endOfBackups(ctx, goal)
	case state.Next.IsSet():
		err = p.checkFollower(ctx, state)
	}
	if err != nil {
		return goal, err
	}

	now, err := p.cluster.Now(ctx)
	if err == nil && timeOf(goal.At).Sub(now.Time()) > maxSourceLead {
		err = problem.NotMet("correct the clocks of the standby's hosts", "the standby's time, %s, is before the source's, %s",
			showTime(uint64(now)), showTime(goal.At))
	}
	return goal, err
}

// endOfBackups returns the last position that the chains at the URL lead to.
func (p *promoter) endOfBackups(ctx context.Context, from keyspace.Position) (keyspace.Position, error) {
	for end := from; ; {
		s, err := p.source.stepAfter(ctx, end, true)
		if s != nil {
			end = s.to
			continue
		}

		// A wrong URL lacks the standby's own layer, and must not pass for one that has a gap.
		p.behind = ""
		if _, fault := p.source.openStep(ctx, end, end); fault == nil && errors.Is(err, errGap) {
			p.behind, err = fmt.Sprint("the backups have later changes, but ", err), nil
		}
		if err != nil {
			return end, p.withoutURL(err)
		}
		return end, nil
	}
}

// withoutURL explains that a promotion can do without backups that it cannot read.
func (p *promoter) withoutURL(err error) error {
	if errors.Is(err, ErrWrongKey) || errors.Is(err, context.Canceled) || standby.Is(err, standby.ErrSuperseded) {
		return err
	}
	return problem.NotMet("the same command again; without the URL, it promotes the standby at the moment that flotilla status shows",
		"the layers at %s cannot be applied: %v", p.source.bucket, err)
}

// checkFollower fails unless a follower is finishing the open step.
func (p *promoter) checkFollower(ctx context.Context, state *keyspace.Standby) error {
	role, err := p.cluster.Role(ctx)
	if err != nil || role.Follower == nil {
		return err
	}

	const advice = "the same command with the URL of the backups, or when the follower has finished that layer"
	switch {
	case state.Follower == 0 || role.Follower.SilentSeconds > standby.TakeoverAfter.Seconds():
		return problem.NotMet(advice, "the standby has only a part of a layer, and its follower is not running")
	case role.Follower.Problem != "":
		return problem.NotMet(advice, "the standby has only a part of a layer, and its follower reports this: %s", role.Follower.Problem)
	}
	return nil
}

// finish takes all steps after the promotion has been recorded. Each of them can be repeated.
func (p *promoter) finish(ctx context.Context, goal keyspace.Position) (Promotion, error) {
	catalog, err := p.catchUp(ctx, goal)
	if err != nil {
		return Promotion{}, err
	}
	state := &catalog.Standby
	if p.o.Planned && !state.Reached.Final {
		return Promotion{}, errNotFinal(state.Reached)
	}
	if err := p.protectKeys(ctx, catalog); err != nil { // the last layers may have turned the source's permissions on
		return Promotion{}, err
	}

	if err := p.send(ctx, standby.Seal, keyspace.Position{}); err != nil {
		return Promotion{}, err
	}
	if err := p.passSource(ctx, state); err != nil {
		return Promotion{}, err
	}

	result := p.describe(catalog, state.Reached)
	if err := p.restartHistories(ctx, catalog, &result); err != nil {
		return Promotion{}, err
	}

	resp, err := p.cluster.ChangeRole(ctx, p.request(standby.Open, keyspace.Position{}))
	if len(resp.Unconfirmed) > 0 {
		result.Warnings = append(result.Warnings,
			fmt.Sprintf("the stores %v have not confirmed the promotion, and reject applications until they reach a scheduler", resp.Unconfirmed))
	}
	return result, err
}

// catchUp takes the follower's place, and returns the catalog once the standby has reached a goal.
func (p *promoter) catchUp(ctx context.Context, goal keyspace.Position) (*keyspace.Catalog, error) {
	for began := time.Now(); ; {
		catalog, err := p.cluster.ReadCatalog(ctx)
		if err != nil {
			return nil, err
		}

		state := &catalog.Standby
		switch {
		case p.source == nil && state.Next.IsSet():
			err = p.awaitFollower(ctx, state, began)
		case !p.active.Load():
			err = p.acquire(ctx)
		case !state.Next.IsSet() && state.Reached.At >= goal.At:
			return catalog, nil
		default:
			err = p.takeNext(ctx, state)
		}
		if err != nil {
			return nil, err
		}
	}
}

// awaitFollower pauses while a follower finishes the open step. At first it also allows for a follower
// that restarts, or is replaced by a second one.
func (p *promoter) awaitFollower(ctx context.Context, state *keyspace.Standby, began time.Time) error {
	if time.Since(began) > 3*standby.TakeoverAfter {
		if err := p.checkFollower(ctx, state); err != nil {
			return err
		}
	}
	return env.Real().Sleep(ctx, pollInterval/10)
}

func (p *promoter) takeNext(ctx context.Context, state *keyspace.Standby) (err error) {
	var s *step
	if state.Next.IsSet() {
		s, err = p.source.openStep(ctx, state.Reached, state.Next)
	} else {
		s, err = p.source.stepAfter(ctx, state.Reached, true)
	}

	if s != nil {
		err = p.take(ctx, s)
		if !s.to.Load && !state.Next.IsSet() && p.source.avoidDamage(err) {
			return nil
		}
	} else if err == nil {
		err = errors.New("the last of them have vanished")
	}
	if isDamage(err) || isUnreadable(err) || s == nil {
		return p.withoutURL(err)
	}
	return err
}

// passSource waits until the standby's timestamps exceed those that the source had given out when the
// promotion began. Fencing tokens are timestamps, and a restarted history takes its revision from them.
func (p *promoter) passSource(ctx context.Context, state *keyspace.Standby) error {
	until := timeOf(state.Reached.At)
	if !p.o.Planned {
		until = timeOf(max(state.Since, state.Reached.At)).Add(p.clockDifference() + timestampLead)
	}

	for noted := false; ; noted = true {
		now, err := p.cluster.Now(ctx)
		if err != nil || now.Time().After(until) {
			return err
		}

		left := until.Sub(now.Time())
		if !noted && left > time.Second {
			p.notef("waiting %v for the difference between the clocks of the two clusters", left.Round(time.Second))
		}
		if err := env.Real().Sleep(ctx, left+10*time.Millisecond); err != nil {
			return err
		}
	}
}

// restartHistories prepares the etcd keyspaces. It reads only their leases and last entries.
func (p *promoter) restartHistories(ctx context.Context, catalog *keyspace.Catalog, result *Promotion) error {
	all := slices.DeleteFunc(slices.Clone(catalog.Keyspaces), func(k keyspace.Keyspace) bool { return !k.Etcd() || !area.Exists(&k) })
	revisions := make([]int64, len(all))
	err := Options{Parallel: keyspacesAtOnce}.each(ctx, len(all), func(ctx context.Context, i int) error {
		err := p.cluster.InKeyspace(all[i].Name, func(c *client.Client) error {
			return bulk.Retry(ctx, func() (err error) {
				if err = p.confirm(ctx); err == nil {
					err = etcdstore.RenewLeases(ctx, c)
				}
				if err == nil {
					revisions[i], err = etcdstore.Restart(ctx, c)
				}
				return err
			})
		})

		// One keyspace that the source could not serve either must not keep all others closed.
		if etcdstore.IsIncomplete(err) || etcdstore.IsDamaged(err) {
			revisions[i], err = 0, nil
		}
		if err != nil {
			return fmt.Errorf("restart the history of keyspace %q: %w", all[i].Name, err)
		}
		return nil
	})

	result.EtcdRevisions = make(map[string]int64)
	for i, k := range all {
		if revisions[i] != 0 {
			result.EtcdRevisions[k.Name] = revisions[i]
			continue
		}
		result.Warnings = append(result.Warnings, fmt.Sprintf("gateways do not serve keyspace %q, because the source was creating, "+
			"loading or undoing it at that moment, or it is damaged: see docs/run/standby.md#after-a-promotion", k.Name))
	}
	return err
}
