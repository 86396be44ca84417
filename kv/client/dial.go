package client

import (
	"cmp"
	"context"
	"os"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/clientdir"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/client/driver"
	"github.com/flotillakv/flotilla/proto/kind"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/security"
)

// lookupTimeout bounds one call to the scheduler. The operation's budget bounds the retries.
const lookupTimeout = 5 * time.Second

// Dial returns a client of the cluster whose scheduler listens at endpoints ("host:port"
// or URLs). A nil tls means plaintext. Dial retries until it reaches the scheduler or ctx
// is done, or for 30 seconds if ctx has no deadline.
func Dial(ctx context.Context, endpoints []string, tls *security.TLS, o Options) (*Client, error) {
	if tls == nil {
		tls = &security.TLS{}
	}
	creds, err := tls.Credentials(o.withDefaults().Logger)
	if err != nil {
		return nil, err
	}
	o.DialOptions = append([]grpc.DialOption{grpc.WithTransportCredentials(creds)}, o.DialOptions...)
	if len(o.OtherSite) > 0 {
		return dialPair(ctx, endpoints, tls, o)
	}

	s, err := scheduler.New(ctx, endpoints, scheduler.Options{Logger: o.Logger, TLS: tls, Env: o.Env})
	if err != nil {
		return nil, err
	}
	c := newOwning(s, o)
	if _, err := c.Keyspace(ctx); err != nil {
		c.Close()
		return nil, err
	}
	if c.mayDecideKind() {
		// A raw write then needs no scheduler later. After a failure, the first write asks again.
		_ = c.askKind(ctx)
	}
	return c, nil
}

// DialDir is like [Dial], with the addresses and the certificate of a client folder, such as one
// that flotilla app add has written. If dir is empty, the variable FLOTILLA_CLIENT_DIR names the
// folder. The client works in the folder's keyspace, unless o names another. With the folder of an
// application of a pair of sites, it uses the site that serves.
func DialDir(ctx context.Context, dir string, o Options) (*Client, error) {
	dir = cmp.Or(dir, os.Getenv(clientdir.Variable))
	settings, err := clientdir.Read(dir)
	if err != nil {
		return nil, err
	}

	other, err := clientdir.ReadOtherSite(dir)
	if err != nil {
		return nil, err
	}
	if other != nil && len(o.OtherSite) == 0 {
		o.OtherSite = other.Schedulers
	}

	tls := clientdir.TLS(dir)
	o.Keyspace = cmp.Or(o.Keyspace, settings.Keyspace)
	return Dial(ctx, settings.Schedulers, &tls, o)
}

// newOwning returns a client of the cluster of s, whose Close closes s.
func newOwning(s *scheduler.Client, o Options) *Client {
	o.ClusterID = s.ClusterID()
	c := New(Scheduler(s), o)
	c.owned, c.locator.owned = s.Close, true
	return c
}

// Scheduler returns a [driver.Locator] that queries s. It also implements [driver.Timestamps].
func Scheduler(s *scheduler.Client) driver.Locator { return locator{s} }

type locator struct{ scheduler *scheduler.Client }

func (l locator) Region(ctx context.Context, key []byte) (*metapb.Region, *metapb.Peer, error) {
	return place(ctx, key, l.scheduler.GetRegion)
}

func (l locator) RegionBefore(ctx context.Context, key []byte) (*metapb.Region, *metapb.Peer, error) {
	return place(ctx, key, l.scheduler.GetPrevRegion)
}

func place(ctx context.Context, key []byte, ask func(context.Context, []byte) (*scheduler.Region, error)) (*metapb.Region, *metapb.Peer, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	r, err := ask(ctx, key)
	if err != nil {
		return nil, nil, lookupError(err)
	}
	if r == nil {
		return nil, nil, errors.New("the scheduler knows no region for the key yet")
	}
	return r.Meta, r.Leader, nil
}

func (l locator) Store(ctx context.Context, id uint64) (*metapb.Store, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	s, err := l.scheduler.GetStore(ctx, id)
	return s, lookupError(err)
}

func (l locator) stores(ctx context.Context) ([]*metapb.Store, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	all, err := l.scheduler.GetAllStores(ctx)
	return all, lookupError(err)
}

func (l locator) Catalog(ctx context.Context) (*keyspace.Catalog, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	return l.scheduler.Catalog(ctx)
}

func (l locator) role(ctx context.Context) (*keyspace.Catalog, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	return l.scheduler.Role(ctx)
}

func (l locator) Kind(ctx context.Context) (kind.Kind, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	cluster, err := l.scheduler.GetClusterConfig(ctx)
	if err != nil || cluster == nil {
		return kind.Undecided, err
	}
	return kind.Kind(extpb.Cluster(cluster).Kind()), nil
}

func (l locator) Timestamp(ctx context.Context) (uint64, error) {
	milliseconds, counter, err := l.scheduler.TryTS(ctx)
	return base.ComposeTS(milliseconds, counter), lookupError(err)
}

// lookupError converts errors that a retry cannot fix to *Refused.
func lookupError(err error) error {
	if err == nil {
		return nil
	}
	var mismatch *scheduler.ClusterMismatch
	var refused *scheduler.Refused
	if errors.As(err, &refused) && keyspace.ParseRefusal(refused.Why) != nil {
		return &Refused{Op: "look up", Reason: refused.Why}
	}
	if errors.As(err, &mismatch) || errors.As(err, &refused) || errors.As(err, new(*keyspace.Refusal)) {
		return &Refused{Op: "look up", Reason: err.Error()}
	}
	return err
}
