package client

import (
	"log/slog"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client/driver"
	"github.com/flotillakv/flotilla/proto/codec"
)

// Options configures a [Client]. The zero value selects the defaults.
type Options struct {
	// ClusterID is sent with every request, so that a store of another cluster rejects it.
	// Zero skips the check. Dial sets this field.
	ClusterID uint64

	// Keyspace names the keyspace that the client works in. The client adds its prefix to keys and
	// bounds, and removes it from results. It looks the name up once: in [Dial], or on first use if it
	// comes from [New] with the Locator from [Scheduler]. After the keyspace is deleted, requests fail
	// with [ErrKeyspaceNotFound], even if another one has its name or its prefix. Without a name, the
	// client sees all keys but those of V2 keyspaces.
	Keyspace string

	// OtherSite has the schedulers of the other cluster of a pair of sites. The client then uses the site
	// that serves, as the package comment explains. [DialDir] takes it from the folder, and [New] ignores it.
	OtherSite []string

	// AllKeyspaces is for tools that cover the whole cluster. Stores then hide no keyspace, refuse
	// what the caller may not read, and let an administrator into disabled and full keyspaces. Unless
	// Keyspace is set too, keys include their prefixes, and the raw keys of a transactional cluster
	// are those of its V2 keyspaces.
	AllKeyspaces bool

	// RawOnly keeps [Client.Get], [Client.Put] and the related methods on raw keys, so that they return
	// [*Refused] in a transactional cluster or keyspace, and the first write makes a new cluster raw.
	// AllKeyspaces implies it.
	RawOnly bool

	// Deprecated: AtomicWrites changes nothing. Raw puts and deletes always exclude a compare-and-swap
	// of their keys.
	AtomicWrites bool

	// Connections is the number of connections to each store. The default is 1. One
	// connection carries a few hundred thousand small requests a second; below that rate,
	// more connections only add cost.
	Connections int

	// Budget limits how long a request is retried after its first failure, unless its
	// context ends earlier. It is checked between attempts. The default is 20 seconds.
	// With OtherSite it also limits the wait for a site that serves, whose default is a minute.
	Budget time.Duration

	// Patience limits how long one attempt waits for its response. The default is 30 seconds.
	Patience time.Duration

	// Silence is how long an attempt waits for a store before the client gives it up, if another store
	// leads the region by then. The outcome of a write is then unknown. A longer time avoids that when
	// a store only stalls, and delays the failover from a frozen one. The default is one second.
	Silence time.Duration

	// Protocol is the fastest protocol that a commit may use. The default, [OnePhase], allows all.
	Protocol Protocol

	// Zone is the zone in which the program runs. Reads that ask for the [Nearest] replica prefer the
	// stores whose label "zone" has this value. Without it they go to the leader.
	Zone string

	// NoWatch turns off the watch of the scheduler, by which a client learns of new leaders, splits and
	// addresses before a request fails. The watch carries the changes of all regions, so a client that
	// needs little of a large, changing cluster may be better off without it. Only a client from [Dial],
	// or with the Locator from [Scheduler], watches.
	NoWatch bool

	DialOptions []grpc.DialOption // for connections to stores; plaintext unless they or Dial set credentials
	Logger      *slog.Logger
	Env         env.Env          // clock, tasks and randomness; nil means the real ones
	Transport   driver.Transport // nil means gRPC
}

func (o Options) withDefaults() Options {
	if o.Connections <= 0 {
		o.Connections = 1
	}
	if o.Budget <= 0 {
		o.Budget = 20 * time.Second
	}
	if o.Silence <= 0 {
		o.Silence = time.Second
	}
	if o.Patience <= 0 {
		o.Patience = 30 * time.Second
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Env == nil {
		o.Env = env.Real()
	}
	return o
}

const maxMessageBytes = 256 << 20 // a page of a scan with large values

func (o *Options) dialOptions() []grpc.DialOption {
	d := []grpc.DialOption{
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(codec.CallOption(),
			grpc.MaxCallRecvMsgSize(maxMessageBytes), grpc.MaxCallSendMsgSize(maxMessageBytes)),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 3 * time.Second}),
		grpc.WithConnectParams(grpc.ConnectParams{
			MinConnectTimeout: 3 * time.Second,
			Backoff:           backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: time.Second},
		}),
	}
	return append(d, o.DialOptions...)
}
