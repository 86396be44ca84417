// Package standby serves the requests that change the role of a cluster, and describes that role.
//
// The role and the position are in the catalog, so they outlive the scheduler, and package role
// decides about them. Only the follower's last report is kept in the leader's memory.
package standby

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/standby"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog"
	"github.com/flotillakv/flotilla/scheduler/internal/display"
	"github.com/flotillakv/flotilla/scheduler/internal/events"
	"github.com/flotillakv/flotilla/scheduler/internal/standby/role"
)

// Options connect a Service to one term.
type Options struct {
	Keeper     *catalog.Keeper
	Recoveries *catalog.Recoveries
	Start      *StartCheck
	Cluster    uint64                                // its id
	Timestamp  func(context.Context) (uint64, error) // fails when the term has ended
	IsServer   func(user string) bool

	// EndHistory moves the safe point to the present.
	EndHistory func(context.Context) error

	Env env.Env
}

// Service is safe for concurrent use.
type Service struct {
	o Options

	mu      sync.Mutex
	heard   time.Time // the follower's last request, or the beginning of the term
	current time.Time // when the follower last found nothing new, or the zero time
	host    string
	problem string

	idle   observation // the last report of an idle follower
	newest observation // the last report with a layer
}

// New returns the service of a term that begins now.
func New(o Options) *Service { return &Service{o: o, heard: o.Env.Now()} }

// Do serves the request that decode reads.
func (s *Service) Do(ctx context.Context, decode func(request any) error) (*standby.Response, error) {
	var req standby.Request
	if err := decode(&req); err != nil {
		return nil, err
	}
	req.Host, req.Location, req.Problem = display.Line(req.Host), display.Line(req.Location), display.Line(req.Problem)
	events.Skip(ctx) // a follower sends several requests a second

	// The timestamp shows that this member still leads, on which the writes of a follower depend.
	now, err := s.o.Timestamp(ctx)
	if err != nil {
		return nil, err
	}
	switch req.Action {
	case standby.Report:
		return new(standby.Response), s.report(req)
	case standby.Observe:
		return new(standby.Response), s.observe(ctx, req)
	}

	numbered, err := s.prepareNumbers(ctx, req)
	if err != nil {
		return nil, err
	}

	var before keyspace.Standby
	x, err := s.o.Keeper.ChangeRole(ctx, func(c *keyspace.Catalog) error {
		before = c.Standby
		err := role.Apply(c, req, role.World{
			Cluster: s.o.Cluster, Numbered: numbered,
			Now: now, FollowerAlive: s.silence() < standby.TakeoverAfter, Recovered: s.o.Recoveries.Latest(),
			SilentStores: s.o.Keeper.SilentStores(), Caller: caller.From(ctx), IsServer: s.o.IsServer,
		})
		if err == nil && req.Action == standby.Acquire { // before a competitor has its turn
			s.hear(req)
		}
		return err
	})
	if err != nil {
		return nil, err
	}

	if text := describeChange(&before, &x.Standby); text != "" {
		events.Record(ctx, "cluster", "%s", text)
	}
	return s.finish(ctx, req, x)
}

// prepareNumbers reports whether a request may record a promotion. Older servers do not prevent a
// promotion, and no other request raises the level, so a standby can go back to its earlier release.
func (s *Service) prepareNumbers(ctx context.Context, req standby.Request) (bool, error) {
	if req.Action != standby.Open && req.Action != standby.Yield && !req.Rehearsal {
		return false, nil
	}

	err := s.o.Keeper.PrepareNumbers(ctx)
	if entry, _ := errcode.Of(err); err != nil && entry.Code == errcode.FailedPrecondition {
		return false, nil
	}
	return err == nil, err
}

// finish does what follows the change of the catalog, also if the request is a repetition.
func (s *Service) finish(ctx context.Context, req standby.Request, x *keyspace.Index) (*standby.Response, error) {
	var resp standby.Response
	switch req.Action {
	case standby.Mirror:
		if k := role.Pending(x.Catalog, req.Catalog); k != nil {
			resp.Waits = fmt.Sprintf("keyspace %s is not ready: %s", k.Name, cmp.Or(s.o.Keeper.Waits(k.ID), "the scheduler is changing it"))
		}
	case standby.Begin: // the stores of a demoted cluster reject the follower too
		if req.Position.Load {
			s.o.Keeper.AwaitStores(ctx, x.Revision)
		}
	case standby.Seal: // an earlier snapshot could show a part of a layer
		return &resp, s.o.EndHistory(ctx)
	case standby.Demote, standby.Yield, standby.Resume, standby.Open:
		resp.Unconfirmed = s.o.Keeper.AwaitStores(ctx, x.Revision)
	}
	return &resp, nil
}

func (s *Service) report(req standby.Request) error {
	x, err := s.o.Keeper.Index()
	if err == nil {
		err = role.CheckFollower(&x.Standby, req)
	}
	if err == nil {
		s.hear(req)
	}
	return err
}

func (s *Service) hear(req standby.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.heard, s.host, s.problem = s.o.Env.Now(), req.Host, req.Problem
	s.current, s.idle = time.Time{}, observation{}
	if req.CurrentAgo > 0 {
		s.current = s.heard.Add(-req.CurrentAgo)
	}
}

func (s *Service) silence() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(s.o.Env.Now().Sub(s.heard), 0)
}

// describeChange returns the text of an event, or "" for a change that is routine.
func describeChange(before, after *keyspace.Standby) string {
	switch {
	case after.Next.Load && after.Next != before.Next:
		return fmt.Sprintf("the cluster is a standby, and loads backup %s of cluster %d", after.Next.Chain, after.Next.Cluster)
	case after.Reload && !before.Reload:
		return "a follower may replace all keys with those of a backup"
	case after.Yielded && !before.Yielded:
		return "the cluster has demoted itself, because the other site was promoted in its place"
	case after.Successor.Number > before.Successor.Number:
		return fmt.Sprintf("cluster %d has taken this cluster's place with promotion %d", after.Successor.Cluster, after.Successor.Number)
	case after.Role == before.Role:
		return ""
	case after.Role == keyspace.Demoted:
		return "the cluster is demoted, and serves no application"
	case after.Role == keyspace.Promoting:
		return "the promotion of the standby begins"
	case after.Role == keyspace.Following:
		return "the promotion of the standby is called off"
	case before.Role == keyspace.Promoting && after.Rehearsal:
		return "the standby rehearses a promotion with the keys of " + base.Time(after.Reached.At).UTC().Format(time.RFC3339Nano)
	case before.Role == keyspace.Promoting:
		return "the standby is promoted with the keys of " + base.Time(after.Reached.At).UTC().Format(time.RFC3339Nano)
	}
	return "the demoted cluster serves applications again"
}

// Show describes the role.
func (s *Service) Show() (*admin.Standby, error) {
	x, err := s.o.Keeper.Index()
	if err != nil {
		return nil, err
	}

	stored := &x.Standby
	shown := &admin.Standby{
		Role: cmp.Or(string(stored.Role), admin.RoleServing), Location: stored.Location,
		Backup: cmp.Or(stored.Next.Chain, stored.Reached.Chain), Loading: stored.Reload || stored.Next.Load,
		SourceDemoted: stored.Reached.Final, RawKeyspaces: stored.Source.Raw,
		Number: stored.Promotion.Number, Rehearsal: stored.Rehearsal, Yielded: stored.Yielded, Unchecked: s.o.Start.waits(stored),
	}
	if p := stored.Successor; p.Number != 0 && !stored.Follows() {
		shown.Successor = &admin.StandbySuccessor{Number: p.Number, ClusterID: p.Cluster, Promoted: base.Time(p.At).UTC(), Copied: moment(p.Reached)}
	}
	if stored.Since != 0 {
		shown.Since = base.Time(stored.Since).UTC()
	}
	if at := stored.Reached.At; at != 0 {
		shown.Reached = moment(at)
		if stored.Follows() {
			lag := s.o.Keeper.Now().Sub(shown.Reached.Time)
			shown.LagSeconds, shown.AheadSeconds = seconds(lag), seconds(-lag)
		}
	}

	silent := seconds(s.silence())
	s.mu.Lock()
	defer s.mu.Unlock()
	if !stored.Follows() && !stored.Reload {
		shown.Idle = s.showIdle()
		return shown, nil
	}

	shown.Follower = &admin.StandbyFollower{Host: s.host, SilentSeconds: silent, Problem: strings.TrimSpace(s.problem)}
	if !s.current.IsZero() {
		shown.Follower.CurrentSeconds = new(seconds(s.o.Env.Now().Sub(s.current)))
	}
	if stored.Role == keyspace.Promoting {
		shown.Follower.Newest = s.showNewest()
	}
	return shown, nil
}

func moment(timestamp uint64) admin.Moment {
	return admin.Moment{Timestamp: timestamp, Time: base.Time(timestamp).UTC()}
}

func seconds(d time.Duration) float64 { return max(d, 0).Round(time.Millisecond).Seconds() }
