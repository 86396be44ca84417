package core

import (
	"cmp"
	"context"
	"errors"
	"sync/atomic"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
)

// Call is an admitted request. It is not safe for concurrent use.
type Call struct {
	service     *Service
	who         caller.Identity
	application string       // whose shares it uses
	interrupt   func()       // ends the call, and takes its message back from the client
	keyspace    string       // of a request that names none
	warning     atomic.Value // a string

	choice SiteChoice
	site   atomic.Pointer[site] // nil until checkSite; a watch's comments read it concurrently

	place, parked, list share
	request, response   share
	requestBytes        int64

	endTurn func() // nil unless it has a turn
}

func (s *Service) newCall(application string, places *resource) *Call {
	return &Call{
		service: s, application: application, place: places.shareFor(application),
		request: s.requests.shareFor(application), response: s.responses.shareFor(application),
	}
}

// Begin admits a request of the given size. It waits up to five seconds for memory. The caller must
// call End. ctx is that of the transport, and leads to the connection.
func (s *Service) Begin(ctx context.Context, who caller.Identity, requestBytes int64) (*Call, error) {
	if err := s.CheckCertificate(who); err != nil {
		return nil, err
	}
	conn := s.connections.of(ctx)
	if err := conn.claim(who); err != nil {
		return nil, err
	}

	c := s.newCall(conn.applicationOf(who), s.calls)
	c.who, c.interrupt = who, interruptOf(ctx, conn)
	s.company.Note(c.application)
	if err := c.place.take(); err != nil {
		return nil, err
	}
	if err := c.Grow(ctx, requestBytes); err != nil {
		c.End()
		return nil, err
	}
	return c, nil
}

// SetDefaultKeyspace names the keyspace of a request that names none itself.
func (c *Call) SetDefaultKeyspace(name string) { c.keyspace = name }

// End releases the call's memory. Further calls of End do nothing.
func (c *Call) End() {
	c.EndTurn()
	c.request.Release()
	c.response.Release()
	c.place.Release()
	c.parked.Release()
}

// scope has the fields by which every request selects its keys.
type scope interface {
	GetKeyspace() string
	GetTxn() bool
}

// target holds the keys that a request has selected.
type target struct {
	*pooled
	txn       bool
	v2        bool
	only      kind.Kind // of a keyspace of API V2 that has a kind
	undecided bool      // the cluster's first write will decide its kind
	maxKey    int       // without the prefix of the keyspace

	keyspaceID uint32 // 0 without a keyspace
}

var errRawCluster = errcode.New(errcode.WrongDataKind,
	"this cluster holds raw keys, which have no transactions and no history: "+
		"use a conditional put or a batch without txn=true, or a new cluster for transactions, such as flotilla dev")

var errRawKeyspace = errcode.New(errcode.WrongDataKind,
	"this keyspace holds raw keys, which have no transactions and no history: "+
		"use a conditional put or a batch without txn=true, or another keyspace for transactions")

// open returns the target of a request. The caller must release its client.
func (c *Call) open(ctx context.Context, req scope) (target, error) {
	t := target{txn: req.GetTxn(), maxKey: MaxKey}
	if err := c.checkSite(ctx); err != nil { // first, because a standby may lack the keyspace
		return t, err
	}

	key := clientKey{who: c.who, keyspace: cmp.Or(req.GetKeyspace(), c.keyspace, c.who.DefaultKeyspace())}
	if key.keyspace != "" {
		k, err := c.service.catalog.keyspace(ctx, key.keyspace)
		if err != nil {
			return t, err
		}
		key.id, t.v2, t.only = k.ID, k.V2(), k.Kind
		t.maxKey -= len(k.Ranges()[0].Start)
	}
	if !t.v2 {
		is, err := c.service.cluster.kind(ctx)
		if err != nil {
			return t, err
		}
		if t.txn && is == kind.Raw {
			return t, errRawCluster
		}
		t.undecided = is == kind.Undecided // a write makes it transactional, and a read decides nothing
		t.txn = t.txn || t.undecided || is == kind.Transactional
	}
	key.cluster = c.service.clusterID()
	var err error
	if t.pooled, err = c.service.clients.acquire(key); err != nil {
		return t, err
	}

	// A new client looks the name up itself, and may find a newer keyspace than the cached catalog has.
	opened, err := t.kv.Keyspace(ctx)
	if err != nil {
		c.service.clients.release(t.pooled)
		return t, err
	}
	t.keyspaceID = opened.ID
	if opened.ID != key.id {
		t.only = opened.Kind
	}

	switch {
	case opened.Etcd:
		c.service.clients.release(t.pooled)
		return t, errEtcdKeyspace
	case t.only == kind.Transactional:
		t.txn = true
	case t.only == kind.Raw && t.txn:
		c.service.clients.release(t.pooled)
		return t, errRawKeyspace
	case t.only == "" && t.v2:
		c.warnOfOtherHalf(ctx, t)
	}
	return t, nil
}

// noRoom ends an attempt that needs so many bytes for the values that it reads.
type noRoom int64

func (noRoom) Error() string { return "no memory for the response" }

// hold accounts for values that the call has read. It must precede the call's writes.
func (c *Call) hold(bytes int) error {
	if !c.TryHold(bytes) {
		return noRoom(bytes)
	}
	return nil
}

// serve runs a call within the service's timeout. The size of a response is known only after the
// read. An attempt that finds no memory or turn therefore drops its values, waits, and reads them again.
func serve[R any](ctx context.Context, c *Call, req scope, attempt func(context.Context, target) (*R, error)) (*R, error) {
	ctx, cancel := context.WithTimeout(ctx, c.service.timeout)
	defer cancel()
	t, err := c.open(ctx, req)
	if err != nil {
		return nil, err
	}
	defer c.service.clients.release(t.pooled)
	defer c.EndTurn()

	for {
		resp, err := attempt(ctx, t)
		switch need, lacksRoom := errors.AsType[noRoom](err); {
		case err == nil:
			return resp, nil
		case lacksRoom:
			err = c.AwaitHold(ctx, int(need))
		case errors.Is(err, ErrNoTurn):
			err = c.AwaitTurn(ctx)
		}
		if err != nil {
			return nil, c.afterRefusal(ctx, err)
		}
	}
}

func (s *Service) position(t target, at client.Timestamp) string {
	return client.Position{Cluster: s.clusterID(), Time: at, Keyspace: t.keyspaceID}.String()
}
