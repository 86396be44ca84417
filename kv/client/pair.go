package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/security"
)

const (
	siteInterval = time.Second // between the requests for one site's role
	pairBudget   = time.Minute // the default limit of a call's wait for a site that serves

	// siteGrace is how long Dial waits for a site after the other one has responded. The silent site
	// may have the higher number, but it may also be lost.
	siteGrace = time.Second

	dialTimeout       = 30 * time.Second
	rehearsalVariable = "FLOTILLA_REHEARSAL"
)

// errMoved ends the client of a site that the pair has left.
var errMoved = fmt.Errorf("%w: another promotion or a demotion has ended its service", ErrNotServing)

// A pair chooses between two sites. The Client that the program holds has only a pair, and passes each
// call to an ordinary Client of the chosen site (pair_calls.go).
//
// That ordinary Client is closed when the pair chooses again, even the same cluster. So no cached
// region or keyspace id outlives a promotion, and a transaction or scan can never reach another site.
type pair struct {
	options   Options // the options of the ordinary clients
	tls       *security.TLS
	budget    time.Duration
	rehearsal bool

	ctx     context.Context // ends with Close
	cancel  context.CancelCauseFunc
	polling sync.WaitGroup
	choice  atomic.Pointer[choice]

	mu      sync.Mutex
	sites   [2]site
	highest uint64 // the highest number of a promotion that either site has shown
}

// site is what a pair knows of one cluster.
type site struct {
	endpoints []string
	cluster   uint64
	catalog   *keyspace.Catalog // the last response, of which only Standby counts; nil before the first
	failure   error             // the error of the last request
}

// service is the time for which one site serves without a change of its role.
type service struct {
	client *Client
	site   int
	since  uint64 // Standby.Since, which identifies the service

	ctx context.Context // ends when the pair learns that the service has ended
	end context.CancelCauseFunc
}

// choice is immutable.
type choice struct {
	*service       // the present or last service; nil only during Dial
	obstacle error // why new calls must wait, or nil
}

// dialPair returns a client as soon as one site serves.
func dialPair(ctx context.Context, endpoints []string, tls *security.TLS, o Options) (*Client, error) {
	// A misspelled value must not send the writes of a rehearsal to production.
	rehearsal := os.Getenv(rehearsalVariable)
	if !slices.Contains([]string{"", "0", "1"}, rehearsal) {
		return nil, errcode.New(errcode.InvalidConfig, rehearsalVariable+" must be 1, 0 or unset")
	}

	p := &pair{
		options: o.withDefaults(), tls: tls, budget: cmp.Or(max(o.Budget, 0), pairBudget),
		rehearsal: rehearsal == "1",
		sites:     [2]site{{endpoints: slices.Clone(endpoints)}, {endpoints: slices.Clone(o.OtherSite)}},
	}
	p.ctx, p.cancel = context.WithCancelCause(context.Background())
	c := &Client{pair: p}

	err := p.start(ctx)
	if err == nil {
		_, err = c.Keyspace(ctx)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// start begins to poll both sites, and waits for the first choice.
func (p *pair) start(ctx context.Context) error {
	if _, limited := ctx.Deadline(); !limited {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, dialTimeout)
		defer cancel()
	}
	for i := range p.sites {
		s, err := p.open(i, 0)
		if err != nil {
			return err
		}
		p.polling.Go(func() { p.poll(i, s) })
	}

	began := p.options.Env.Now()
	var firstResponse time.Time
	for {
		p.mu.Lock()
		a, b := p.sites[0], p.sites[1]
		if firstResponse.IsZero() && (a.catalog != nil || b.catalog != nil) {
			firstResponse = p.options.Env.Now()
		}
		heardBoth := a.catalog != nil && b.catalog != nil
		if heardBoth || !firstResponse.IsZero() && p.options.Env.Now().Sub(firstResponse) >= siteGrace {
			p.choose()
		}
		obstacle := p.obstacle()
		p.mu.Unlock()

		switch c := p.choice.Load(); {
		case c != nil && c.obstacle == nil:
			return nil
		case errors.As(a.failure, new(*scheduler.Refused)) && errors.As(b.failure, new(*scheduler.Refused)):
			return a.failure // such as a revoked certificate, for which waiting does not help
		case p.options.Env.Sleep(ctx, 10*time.Millisecond) == nil:
		case firstResponse.IsZero():
			both := slices.Concat(a.endpoints, b.endpoints)
			return &scheduler.Unavailable{Endpoints: both, Cause: cmp.Or(a.failure, b.failure, ctx.Err()), End: ctx.Err()}
		default:
			return &Unavailable{Op: "dial", Took: p.options.Env.Now().Sub(began), Cause: obstacle}
		}
	}
}

func (p *pair) open(i int, cluster uint64) (*scheduler.Client, error) {
	o := scheduler.Options{Logger: p.options.Logger, TLS: p.tls, Env: p.options.Env, ClusterID: cluster}
	return scheduler.Open(p.sites[i].endpoints, o)
}

// poll asks one site for its role until the pair is closed. It closes s.
func (p *pair) poll(i int, s *scheduler.Client) {
	defer func() { s.Close() }()
	for ; p.ctx.Err() == nil; _ = p.options.Env.Sleep(p.ctx, siteInterval) {
		catalog, err := locator{s}.role(p.ctx)

		p.mu.Lock()
		if p.sites[i].failure = err; err == nil {
			p.sites[i].cluster, p.sites[i].catalog = s.ClusterID(), catalog
			if !catalog.Standby.Follows() { // a standby keeps its old number, also beside a new source
				p.highest = max(p.highest, catalog.Standby.Promotion.Number)
			}
		}
		if p.choice.Load() != nil { // start makes the first choice
			p.choose()
		}
		p.mu.Unlock()

		// A lost site may be built again, as a new cluster with the same addresses.
		if errors.As(err, new(*scheduler.ClusterMismatch)) {
			if fresh, err := p.open(i, 0); err == nil {
				s.Close()
				s = fresh
			}
		}
	}
}

// check returns nil if new calls may use a site, by its last catalog.
func (p *pair) check(s site) error {
	switch {
	case s.catalog == nil:
		return cmp.Or(s.failure, errors.New("its schedulers do not respond"))
	case p.rehearsal && !s.catalog.Standby.Rehearsal:
		return fmt.Errorf("it rehearses no promotion, and %s is set", rehearsalVariable)
	case p.rehearsal:
		return s.catalog.CheckServing()
	case s.catalog.Standby.Role == keyspace.Serving && !s.catalog.Standby.Rehearsal && s.catalog.Standby.Promotion.Number < p.highest:
		return fmt.Errorf("it serves by promotion %d, but promotion %d has replaced that", s.catalog.Standby.Promotion.Number, p.highest)
	}
	return s.catalog.CheckSite()
}

// serves is like check, but also accepts a site that is only unchecked. New calls wait for such a site,
// but a restart of its scheduler must not end transactions and locks.
func (p *pair) serves(s site) bool {
	if s.catalog != nil {
		s.catalog = new(*s.catalog)
		s.catalog.Standby.Unchecked = false
	}
	return p.check(s) == nil
}

// obstacle describes both sites. REQUIRES: p.mu.
func (p *pair) obstacle() error {
	err := ErrNotServing
	for _, s := range p.sites {
		why := p.check(s)
		if r, ok := why.(*keyspace.Refusal); ok && r.Cause == keyspace.CauseNotServing {
			why = errors.New(r.Detail) // as in Refused.Error
		}
		if why != nil {
			err = fmt.Errorf("%w; %s: %v", err, s.endpoints[0], why)
		}
	}
	return err
}

// choose updates the choice. REQUIRES: p.mu.
func (p *pair) choose() {
	var present *service
	if c := p.choice.Load(); c != nil {
		present = c.service
	}

	if present != nil && !p.continues(present) {
		present.end(errMoved)

		// A demoted site lets the commits in progress finish. Closing its client now would make
		// their outcomes unknown, whereas a replaced site may never respond again.
		if p.sites[present.site].catalog.Standby.Promotion.Number < p.highest {
			present.client.leave()
		}
	}
	if present == nil || present.ctx.Err() != nil {
		if next := p.begin(); next != nil {
			if present != nil {
				present.client.leave()
			}
			present = next
		}
	}

	switch {
	case present == nil:
	case present.ctx.Err() == nil && p.check(p.sites[present.site]) == nil:
		p.choice.Store(&choice{service: present})
	default:
		p.choice.Store(&choice{service: present, obstacle: p.obstacle()})
	}
}

// continues reports whether the site of a service still serves, and has never stopped.
func (p *pair) continues(s *service) bool {
	at := p.sites[s.site]
	return p.serves(at) && at.cluster == s.client.options.ClusterID && at.catalog.Standby.Since == s.since
}

// begin returns the service of the first site that serves, or nil. It sends no request.
func (p *pair) begin() *service {
	i := slices.IndexFunc(p.sites[:], p.serves)
	if i < 0 {
		return nil
	}
	s, err := p.open(i, p.sites[i].cluster)
	if err != nil { // the certificate's files are unreadable now, and the next poll tries again
		p.options.Logger.Warn("cannot connect to the site that serves", "err", err)
		return nil
	}

	standby := &p.sites[i].catalog.Standby
	p.options.Logger.Info("using the site that serves", "schedulers", p.sites[i].endpoints, "promotion", standby.Promotion.Number)
	next := &service{client: newOwning(s, p.options), site: i, since: standby.Since}
	next.client.promoted = standby.Promoted
	next.ctx, next.end = context.WithCancelCause(context.Background())
	return next
}

// leave is like Close, but ends the calls in progress at once, with errMoved.
func (c *Client) leave() {
	c.cancel(errMoved)
	c.owned()
	c.Close()
}

func (p *pair) close() {
	p.cancel(ErrClosed)
	p.polling.Wait()
	if c := p.choice.Load(); c != nil {
		c.client.Close()
	}
}
