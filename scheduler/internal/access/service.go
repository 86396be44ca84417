package access

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog"
	"github.com/flotillakv/flotilla/scheduler/internal/events"
)

const (
	changeTimeout = time.Minute
	eventBytes    = 400 // of text, which the audit log does not cut
)

var errNotLeader = errcode.New(errcode.Unavailable, phrase.NotLeader)

// Service serves the routes for users and rights. Its methods return the bodies of the responses.
type Service struct {
	Port    *Port
	Keeper  func() *catalog.Keeper // nil while the member does not lead
	Members func() (*pdpb.GetMembersResponse, error)
	HTTP    *http.Client // calls the other members
}

// UnsecuredStores returns the stores that cannot enforce rights, if those are on.
func UnsecuredStores(k *catalog.Keeper) []uint64 {
	if x, err := k.Index(); err == nil && x.Access.Enabled {
		return unsecured(k, k.Unconfirmed(x.Revision))
	}
	return nil
}

// unsecured leaves out the unconfirmed stores, which may only be silent.
func unsecured(k *catalog.Keeper, unconfirmed []uint64) []uint64 {
	return slices.DeleteFunc(k.Unsecured(), func(id uint64) bool { return slices.Contains(unconfirmed, id) })
}

// Show describes the rights.
func (s *Service) Show(ctx context.Context) (any, error) { return s.show(ctx, false) }

func (s *Service) show(ctx context.Context, awaitStores bool) (*accessadmin.Access, error) {
	k := s.Keeper()
	if k == nil {
		return nil, errNotLeader
	}
	x, err := k.Index()
	if err != nil {
		return nil, err
	}
	var stores sync.WaitGroup
	if awaitStores {
		stores.Go(func() { k.AwaitStores(ctx, x.Revision) })
	}
	members, err := s.members(ctx, x.Revision)
	stores.Wait()
	unconfirmed := k.Unconfirmed(x.Revision)
	sightings := s.Port.seen.sightings(s.Port.Env.Now())
	a := describe(x.Catalog, members, sightings, unsecured(k, unconfirmed), unconfirmed, s.Port.Guard.TLS.GatewayCN)
	a.TokensEnabled, a.Tokens = x.Access.TokensEnabled, tokensOf(x.Catalog, a.Seen, s.Port.Env.Now())
	return a, err
}

// Grant gives rights, and admits certificates again.
func (s *Service) Grant(ctx context.Context, req accessadmin.Request) (any, error) {
	return s.apply(ctx, forEach(req, grant, admitCertificate, admitUser))
}

// Revoke takes rights away, and revokes certificates.
func (s *Service) Revoke(ctx context.Context, req accessadmin.Request) (_ any, err error) {
	var members []member
	if len(req.Serials)+len(req.Users) > 0 {
		if members, err = s.members(ctx, 0); err != nil {
			return nil, err
		}
	}
	var inUse map[string][]string
	if !req.Force {
		inUse = s.Port.certificatesInUse(members)
	}

	who, now := caller.From(ctx), s.Port.Env.Now()
	users := userRevoker{
		who: who, now: now, force: req.Force, restored: req.Restored,
		sightings: s.Port.seen.sightings(now), isServer: s.Port.IsServer,
	}
	return s.apply(ctx, unlessRevoked(who, forEach(req, revoke, revokeCertificate(who, members, inUse), users.revoke)))
}

// Enable turns rights on, if every process has said that it can enforce them.
func (s *Service) Enable(ctx context.Context) (any, error) {
	switch a, err := s.show(ctx, true); {
	case err != nil:
		return nil, err
	case len(a.Unsecured) > 0:
		return nil, notMet("rights need TLS with cert-admin-cn, cert-peer-cn and cert-scheduler-cn in every process: set them on %s, or start what is down", strings.Join(a.Unsecured, ", "))
	case len(a.Unconfirmed) > 0:
		return nil, notMet("every process must confirm that it can enforce rights: start, upgrade or remove %s", strings.Join(a.Unconfirmed, ", "))
	}
	return s.apply(ctx, turn(true, "rights are turned on"))
}

// Disable turns rights off.
func (s *Service) Disable(ctx context.Context) (any, error) {
	return s.apply(ctx, turn(false, "rights are turned off"))
}

// apply stores a change and its events, also if the caller leaves in between.
func (s *Service) apply(ctx context.Context, do change) (any, error) {
	k := s.Keeper()
	if k == nil {
		return nil, errNotLeader
	}
	detached, cancel := context.WithTimeout(context.WithoutCancel(ctx), changeTimeout)
	defer cancel()
	var done []string
	if _, err := k.Change(detached, func(c *keyspace.Catalog) (err error) {
		done, err = do(c)
		return err
	}); err != nil {
		if errcode.HTTPStatus(err) >= http.StatusInternalServerError {
			record(detached, "a change has failed, and may have taken effect: ", done)
		}
		return nil, err
	}
	record(detached, "", done)
	return s.show(ctx, true)
}

// record stores texts in as few events as hold them, because each event is a write.
func record(ctx context.Context, prefix string, texts []string) {
	events.Skip(ctx) // a request that changes nothing needs none
	for len(texts) > 0 {
		text := prefix + texts[0]
		for texts = texts[1:]; len(texts) > 0 && len(text)+len(texts[0]) < eventBytes; texts = texts[1:] {
			text += "; " + texts[0]
		}
		events.Record(ctx, "access", "%s", text)
	}
}
