package keybrowser

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/guard"
)

const (
	// timeout limits a request, for example while a region has no leader.
	timeout = 10 * time.Second

	// maxRequests limits the requests in progress, each of which may hold some large values.
	maxRequests = 4

	// forwardedHeader marks a request that another member has forwarded.
	forwardedHeader = "PD-Redirector"
)

var maxKeyBytes = request.DefaultLimits().KeyBytes

// Browser reads the keys of one cluster. It is safe for concurrent use. A nil Browser is turned off.
type Browser struct {
	Endpoints   []string // of this member
	Security    *security.TLS
	DialOptions []grpc.DialOption // for the stores
	Enabled     func() bool       // nil means always

	requests atomic.Int32
}

// Admit returns an error unless the sender of a request may browse keys.
func (b *Browser) Admit(r *http.Request) error {
	switch {
	case b == nil, b.Enabled != nil && !b.Enabled():
		return errcode.New(errcode.FailedPrecondition, "the key browser is turned off: run flotilla config set console.browse-keys=true")
	case !guard.HTTPAllowed(b.Security, r, guard.Admin):
		return errcode.New(errcode.PermissionDenied, "only administrators may browse keys")
	case r.Header.Get(forwardedHeader) != "": // the member that has forwarded it may not have checked the caller
		return errcode.New(errcode.PermissionDenied, "the key browser accepts no forwarded requests: ask a scheduler of this release")
	}
	return nil
}

// reader holds the clients of one request.
type reader struct {
	scheduler *scheduler.Client
	kv        *client.Client
	kind      kind.Kind
	catalog   *keyspace.Catalog
}

// transactional reports whether the region of a key holds transactional keys.
func (r reader) transactional(key []byte) bool {
	return r.kind == kind.Transactional && !(r.catalog.Reservation == keyspace.Reserved && keyspace.Raw.Reserved().Contains(key))
}

// read calls do with new clients. It keeps no connection or cache between requests, which come at
// the pace of a person.
func (b *Browser) read(ctx context.Context, do func(context.Context, reader) error) error {
	defer b.requests.Add(-1)
	if b.requests.Add(1) > maxRequests {
		return errcode.New(errcode.Unavailable, fmt.Sprintf("the key browser is already serving %d requests: try again", maxRequests))
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	s, err := scheduler.New(ctx, b.Endpoints, scheduler.Options{TLS: b.Security, FailFast: true})
	if err != nil {
		return err
	}
	defer s.Close()
	if created, err := s.IsBootstrapped(ctx); err != nil || !created {
		return cmp.Or(err, errNoRegion)
	}
	cluster, err := s.GetClusterConfig(ctx)
	if err != nil {
		return err
	}
	catalog, err := s.Catalog(ctx)
	if err != nil {
		return err
	}
	creds, err := b.Security.Credentials(nil)
	if err != nil {
		return err
	}
	dial := append([]grpc.DialOption{grpc.WithTransportCredentials(creds)}, b.DialOptions...)
	kv := client.New(client.Scheduler(s), client.Options{ClusterID: s.ClusterID(), NoWatch: true, AllKeyspaces: true, DialOptions: dial})
	defer kv.Close()
	return do(ctx, reader{s, kv, kind.Kind(extpb.Cluster(cluster).Kind()), catalog})
}

var errNoRegion = errcode.New(errcode.Unavailable, "the scheduler knows no region for this key yet: check the stores with flotilla status")

// locate returns the region of a user's key, and the user's key at which that region ends.
func (r reader) locate(ctx context.Context, key []byte) (region uint64, end []byte, err error) {
	if r.kind == kind.Transactional {
		key = mvcc.EncodeKey(key)
	}
	found, err := r.scheduler.GetRegion(ctx, key)
	if err != nil || found == nil {
		return 0, nil, cmp.Or(err, errNoRegion)
	}
	if end = found.Meta.EndKey; r.kind == kind.Transactional {
		end, _ = mvcc.DecodeKey(end) // the client rejects a region with other bounds
	}
	return found.Meta.Id, end, nil
}

// beginning copies the first n bytes of a value, so that the rest can be freed.
func beginning(value []byte, n int) admin.Bytes { return bytes.Clone(value[:min(len(value), n)]) }

func invalid(format string, args ...any) error {
	return errcode.New(errcode.InvalidRequest, fmt.Sprintf(format, args...))
}
