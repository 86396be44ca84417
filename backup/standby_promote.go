package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/internal/standby/promotion"
)

// DefaultClockDifference is how far the source's clock may be ahead, unless PromoteOptions say otherwise.
const DefaultClockDifference = 5 * time.Second

// plannedTimeout is how long a planned promotion waits for the source's last layer.
var plannedTimeout = time.Minute

// PromoteOptions configure Promote.
type PromoteOptions struct {
	Options

	// Identities are secret keys of age, for encrypted backups.
	Identities []string

	// Planned makes Promote wait for a layer from after its own beginning, in which the source is demoted.
	// If that takes more than a minute, Promote fails and changes nothing.
	Planned bool

	// Demotion is the timestamp that flotilla standby demote has printed, or 0. It implies Planned, and rules
	// out the layers of earlier demotions, however wrong the clocks are. With AllowFuture, the clocks are ignored.
	Demotion uint64

	// Rehearsal promotes the standby for a test, while its source keeps serving. The promotion takes no
	// number, so neither probes nor the clients of the pair choose the cluster, and the source stays in service.
	Rehearsal bool

	// ClockDifference is how far the source's clock may be ahead of the standby's. Promote waits that
	// long, so that later timestamps and revisions of etcd's API exceed those that the source has given out.
	ClockDifference time.Duration

	// AllowFuture promotes at once although the clocks are wrong. Otherwise Promote fails if it would have
	// to wait too long for the source's last moment. Fencing tokens may then be lower than the source's.
	AllowFuture bool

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

	// Number is higher than that of every earlier promotion of the two sites. It is 0 in a preview, for a
	// rehearsal, and while a server has an earlier release.
	Number uint64 `json:"number,omitempty"`

	// Warnings has a sentence for each thing that the standby lacks, or that needs the operator.
	Warnings []string `json:"warnings,omitempty"`

	// EtcdRevisions has the new revision of each etcd keyspace, by name.
	EtcdRevisions map[string]int64 `json:"etcd_revisions,omitempty"`

	// Earlier means that the promotion had finished before this call.
	Earlier bool `json:"earlier,omitempty"`
}

// promoter carries out the steps of one run of Promote, which package promotion decides.
type promoter struct {
	*standbyJob
	o     PromoteOptions
	run   *promotion.Run
	began time.Time

	catalog *keyspace.Catalog  // of the last view
	backups *promotion.Backups // the last look at the URL, or nil
	stuck   error              // why a step to the end of the backups has failed, or nil

	revisions map[string]int64 // see Promotion
	stopped   []string         // the etcd keyspaces that stay out of service
}

// Promote lets a standby serve applications, or continues a promotion that was interrupted. The
// cluster then has exactly the source's transactional keys of one moment. It needs an administrator.
//
// With a URL, Promote first applies the layers that the standby lacks. If the URL is empty, it needs
// neither the backups nor their key, but only a running follower can finish a step that is open.
//
// Keys keep their deadlines. In an etcd keyspace, leases get their full time again, and the
// history starts again above all revisions of the source. A source that is not demoted keeps serving
// until its follower has read of the promotion.
func Promote(ctx context.Context, cluster Cluster, url string, o PromoteOptions) (Promotion, error) {
	if o.Planned = o.Planned || o.Demotion != 0; o.Planned && o.Rehearsal {
		return Promotion{}, problem.Invalid("either --rehearsal or --planned", "a rehearsal leaves the source in service, and so is no planned switch")
	}
	f, err := openStandbyJob(ctx, cluster, url, StandbyOptions{Options: o.Options, Identities: o.Identities})
	if err != nil {
		return Promotion{}, err
	}
	defer f.close(ctx)
	f.identity.Promotion = true

	p := &promoter{standbyJob: f, o: o, began: time.Now(), run: promotion.New(promotion.Options{
		Planned: o.Planned, Rehearsal: o.Rehearsal, Demotion: o.Demotion, AllowFuture: o.AllowFuture,
		ClockDifference: cmp.Or(max(o.ClockDifference, 0), DefaultClockDifference), Patience: plannedTimeout,
	})}
	result, err := p.promote(ctx)
	if err != nil && p.run.Begun() && !errors.Is(err, standby.ErrSuperseded) {
		p.giveUp(ctx)
	}
	return result, err
}

func (p *promoter) promote(ctx context.Context) (Promotion, error) {
	for {
		view, err := p.observe(ctx)
		if err != nil {
			return Promotion{}, err
		}

		switch step, err := p.run.Next(view); {
		case err != nil:
			return Promotion{}, err
		case step.Action == promotion.Done:
			return Promotion{Reached: reachedAt(step.Goal), Number: p.number(), Earlier: true}, nil
		case step.Action == promotion.Open:
			return p.open(ctx, step)
		default:
			if err := p.act(ctx, step); err != nil {
				return Promotion{}, err
			}
		}
	}
}

func (p *promoter) act(ctx context.Context, step promotion.Step) error {
	switch step.Action {
	case promotion.CallOff:
		_ = p.callOff(ctx) // a scheduler of 0.6.0 cannot, and the run then does without the follower
		return nil
	case promotion.Ask:
		return p.ask(ctx, step)
	case promotion.Begin:
		if err := p.protectKeys(ctx, p.catalog); err != nil {
			return err
		}
		_, err := p.cluster.ChangeRole(ctx, standby.Request{Action: standby.Promote, Rehearsal: p.o.Rehearsal})
		return err
	case promotion.Acquire:
		return p.acquire(ctx)
	case promotion.Apply:
		return p.applyLayers(ctx)
	case promotion.Seal:
		if err := p.protectKeys(ctx, p.catalog); err != nil { // the last layers may have turned the source's permissions on
			return err
		}
		return p.send(ctx, standby.Seal, keyspace.Position{})
	case promotion.Restart:
		return p.restartHistories(ctx, step.Ahead)
	default:
		if step.Note != "" {
			p.notef("%s", step.Note)
		}
		return env.Real().Sleep(ctx, pollInterval/5)
	}
}

func (p *promoter) ask(ctx context.Context, step promotion.Step) error {
	if p.catalog.Standby.Next.Load {
		p.notef("the standby is comparing all keys with a new chain, and the promotion has to wait for that")
	}
	if err := p.previewHistories(ctx); err != nil || p.o.Confirm == nil {
		return err
	}
	return p.o.Confirm(p.result(step))
}

func (p *promoter) result(step promotion.Step) Promotion {
	result := p.describe(p.catalog, step.Goal)
	result.Warnings = append(step.Warnings, result.Warnings...)
	for _, name := range p.stopped {
		result.Warnings = append(result.Warnings, fmt.Sprintf("gateways do not serve keyspace %q, because the source did not serve it "+
			"at that moment, or it is damaged: see docs/run/standby.md#after-a-promotion", name))
	}
	return result
}

// applyLayers takes one step. If the next layer turns out to be damaged, the backups end before it.
func (p *promoter) applyLayers(ctx context.Context) (err error) {
	state := &p.catalog.Standby
	var s *step
	if state.Next.IsSet() {
		s, err = p.source.openStep(ctx, state.Reached, state.Next)
	} else {
		s, err = p.source.stepAfter(ctx, state.Reached, true)
	}

	switch {
	case s != nil:
		err = p.take(ctx, s)
		if !s.to.Load && !state.Next.IsSet() && p.source.avoidDamage(err) {
			return nil
		}
	case err == nil:
		err = errors.New("the last of them have vanished")
	}

	switch {
	case s != nil && !isDamage(err) && !isUnreadable(err):
		return err
	case state.Next.IsSet() || p.stuck != nil || ctx.Err() != nil:
		return p.withoutURL(err)
	}
	p.stuck = err
	return nil
}

// withoutURL explains that a promotion can do without backups that it cannot read.
func (p *promoter) withoutURL(err error) error {
	if errors.Is(err, ErrWrongKey) || errors.Is(err, context.Canceled) {
		return err
	}
	return problem.NotMet("the same command again; without the URL, it promotes the standby at the moment that flotilla status shows",
		"the layers at %s cannot be applied: %v", p.source.bucket, err)
}

func (p *promoter) open(ctx context.Context, step promotion.Step) (Promotion, error) {
	result := p.result(step)
	result.EtcdRevisions = p.revisions

	req := p.request(standby.Open, keyspace.Position{})
	req.Rehearsal = p.o.Rehearsal
	resp, err := p.cluster.ChangeRole(ctx, req)
	if err != nil {
		return Promotion{}, err
	}
	if len(resp.Unconfirmed) > 0 {
		result.Warnings = append(result.Warnings,
			fmt.Sprintf("the stores %v have not confirmed the promotion, and reject applications until they reach a scheduler", resp.Unconfirmed))
	}

	if p.catalog, err = p.cluster.ReadCatalog(ctx); err != nil {
		return Promotion{}, err
	}
	if result.Number = p.number(); result.Number == 0 && !p.o.Rehearsal {
		result.Warnings = append(result.Warnings, "the promotion has no number, because a server of this cluster has an earlier release: "+
			"the old site may not demote itself, and clients that have seen a number may reject this cluster until it is upgraded")
	}
	return result, nil
}

// number returns that of the last promotion. A cluster keeps an earlier number if it has taken none.
func (p *promoter) number() uint64 {
	if state := &p.catalog.Standby; state.Promotion.At >= state.Promoted {
		return state.Promotion.Number
	}
	return 0
}

func (p *promoter) callOff(ctx context.Context) error {
	_, err := p.cluster.ChangeRole(ctx, standby.Request{Action: standby.CallOff})
	return err
}

// giveUp lets the standby follow again if that is possible, and otherwise tells the operator.
func (p *promoter) giveUp(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), standby.TakeoverAfter/2)
	defer cancel()
	_ = p.callOff(ctx) // the catalog shows the result
	if catalog, err := p.cluster.ReadCatalog(ctx); err != nil || catalog.Standby.Role == keyspace.Promoting {
		p.notef("the promotion has not finished, and the standby no longer follows; the same command continues, and flotilla standby reload calls it off")
	}
}
