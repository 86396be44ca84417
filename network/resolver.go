package network

import (
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/env"
)

const (
	// askOthersAfter is how long a name server may be silent before the others get its queries too.
	askOthersAfter = 200 * time.Millisecond

	// trustDenialAfter is how long a name server must be silent before another one may say that a
	// name does not exist. It is longer, because the second server is often a public one that lacks
	// the private names. Such responses cannot be ignored: a lookup needs one to reach the next
	// search domain.
	trustDenialAfter = time.Second

	// headStart lets a name server that has come back respond before the others.
	headStart = 10 * time.Millisecond

	// maxNameServers is the number of servers in resolv.conf that resolvers use.
	maxNameServers = 3
)

var systemNameServers = &nameServers{list: func() []string {
	text, _ := os.ReadFile("/etc/resolv.conf") // without it, Go's resolver works as usual
	return parseNameServers(string(text))
}}

// Resolver returns a resolver like net.DefaultResolver that does not wait for a silent name server
// while another one responds. It caches no addresses. If the program has given net.DefaultResolver
// a Dial function, Resolver returns net.DefaultResolver itself.
//
// Flotilla's own connections use this resolver. A program that runs a member of a replicated
// scheduler should also assign it to net.DefaultResolver, which the scheduler's etcd uses.
func Resolver() *net.Resolver {
	usual := net.DefaultResolver
	if usual == nil || usual.Dial != nil {
		return usual
	}
	return &net.Resolver{PreferGo: usual.PreferGo, StrictErrors: usual.StrictErrors, Dial: systemNameServers.dial}
}

// parseNameServers returns the servers in the text of a resolv.conf, as host:port.
func parseNameServers(text string) (servers []string) {
	for line := range strings.Lines(text) {
		fields := strings.Fields(line)
		if len(fields) < 2 || fields[0] != "nameserver" || len(servers) == maxNameServers {
			continue
		}
		if _, err := netip.ParseAddr(fields[1]); err == nil {
			servers = append(servers, net.JoinHostPort(fields[1], "53"))
		}
	}
	return servers
}

// nameServers carries the queries of Go's resolver, which still handles the hosts file, the search
// domains and the meaning of responses.
type nameServers struct {
	list func() []string

	// silentSince maps a server to the time of the first query after its last response. So only
	// the first lookup of an outage is delayed.
	silentSince sync.Map
}

// dial is the Dial function of a net.Resolver. ctx has the deadline of one query.
func (n *nameServers) dial(ctx context.Context, protocol, server string) (net.Conn, error) {
	servers := n.list()
	at := slices.Index(servers, server)
	if at < 0 || len(servers) == 1 {
		return new(net.Dialer).DialContext(ctx, protocol, server)
	}

	others := slices.Concat(servers[:at], servers[at+1:])
	return &queryConn{exchange: func(message []byte) ([]byte, error) {
		return n.exchange(ctx, query{protocol, message}, server, others)
	}}, nil
}

// exchange returns the response or the error of the preferred server. While that server is silent,
// it returns the first useful response of the others.
func (n *nameServers) exchange(ctx context.Context, q query, preferred string, others []string) ([]byte, error) {
	type result struct {
		response []byte
		err      error
	}
	results := make(chan result, 1+len(others))
	stored, _ := n.silentSince.LoadOrStore(preferred, time.Now())
	silentSince := stored.(time.Time)

	// This query outlives the call, so that a late response shows that the server is only slow.
	lasting, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer time.AfterFunc(trustDenialAfter, stop)
	go func() {
		response, err := q.send(lasting, preferred)
		if err == nil {
			n.silentSince.Delete(preferred)
		}
		results <- result{response, err}
	}()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, server := range others {
		go func() {
			if response := askInstead(ctx, q, server, silentSince); response != nil {
				results <- result{response: response}
			}
		}()
	}

	select {
	case r := <-results:
		return r.response, r.err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// askInstead returns a server's response as soon as it may replace that of the preferred server.
// It returns nil if the server fails, because the preferred one may still respond.
func askInstead(ctx context.Context, q query, server string, silentSince time.Time) []byte {
	if env.Real().Sleep(ctx, max(headStart, askOthersAfter-time.Since(silentSince))) != nil {
		return nil
	}

	response, err := q.send(ctx, server)
	if err != nil {
		return nil
	}
	if findsName(response) {
		return response
	}
	if deniesName(response) && env.Real().Sleep(ctx, trustDenialAfter-time.Since(silentSince)) == nil {
		return response
	}
	return nil
}
