package webconsole

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

const (
	// checkInterval is the time between two checks of the member in use.
	checkInterval = time.Second

	// checkTimeout is how long a member may take to list the members before another is tried.
	checkTimeout = 3 * time.Second
)

// members chooses the scheduler that gets the page's requests. Any member will do, because it
// forwards them to the leader. It is safe for concurrent use.
type members struct {
	client  *http.Client
	scheme  string
	given   []string // the user's addresses, which may be the only ones that this machine reaches
	cluster uint64

	choosing sync.Mutex // held during a check
	learned  []string   // the members' own addresses; guarded by choosing

	mu    sync.Mutex
	inUse *member
}

// member is a scheduler for as long as it is in use.
type member struct {
	addr    string
	ctx     context.Context // ends when another member replaces it
	replace context.CancelFunc
}

func (m *members) current() *member {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.inUse
}

// follow checks the member in use until ctx ends. Without that, a request or a stream would wait
// forever for a member that is frozen or cut off.
func (m *members) follow(ctx context.Context) {
	for {
		select {
		case <-time.After(checkInterval):
			_ = m.check(ctx, m.current()) // the page's requests report that no member answers
		case <-ctx.Done():
			return
		}
	}
}

// check replaces a member if it does not answer or reaches no leader, and another one does. That
// ends the requests to it. suspect is nil at the start.
func (m *members) check(ctx context.Context, suspect *member) error {
	m.choosing.Lock()
	defer m.choosing.Unlock()
	if m.current() != suspect {
		return nil // another check has replaced it
	}
	candidates := slices.Concat(m.given, m.learned)
	if suspect != nil {
		if list, err := m.list(ctx, suspect.addr); err == nil {
			m.learn(list)
			return nil
		}
		candidates = slices.DeleteFunc(candidates, func(addr string) bool { return addr == suspect.addr })
	}
	addr, list, err := m.first(ctx, slices.Compact(slices.Sorted(slices.Values(candidates))))
	if err != nil {
		return err
	}
	m.learn(list)
	next := &member{addr: addr}
	next.ctx, next.replace = context.WithCancel(context.Background())
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.inUse = next; suspect != nil {
		suspect.replace()
	}
	return nil
}

// first asks all addresses at once, and returns the first one that lists the members.
func (m *members) first(ctx context.Context, addrs []string) (addr string, list *admin.Members, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type result struct {
		addr string
		list *admin.Members
		err  error
	}
	results := make(chan result, len(addrs))
	for _, addr := range addrs {
		go func() {
			list, err := m.list(ctx, addr)
			results <- result{addr, list, err}
		}()
	}
	err = errors.New("the cluster has no other scheduler")
	for range addrs {
		r := <-results
		if err = r.err; err == nil {
			return r.addr, r.list, nil
		}
	}
	return "", nil, err
}

// list asks one scheduler for the members. It fails if that scheduler reaches no leader.
func (m *members) list(ctx context.Context, addr string) (*admin.Members, error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	api := admin.NewClient(m.scheme+"://"+addr, m.client.Do)
	list, _, err := api.Members(ctx)
	if err != nil {
		return nil, err
	}
	if list.Header.ClusterID != m.cluster {
		return nil, fmt.Errorf("the scheduler at %s belongs to another cluster", addr)
	}

	// A follower lists the members itself, but forwards this request.
	if _, err := api.Do(ctx, http.MethodGet, "/pd/api/v1/status", nil, nil); err != nil && command.SchedulerUnavailable(err) {
		return nil, err
	}
	return list, nil
}

func (m *members) learn(list *admin.Members) {
	m.learned = nil
	for _, member := range list.Members {
		for _, text := range member.ClientURLs {
			m.learned = append(m.learned, hostOf(text))
		}
	}
}

// hostOf returns the host and port of an address, which may be a URL. The scheme is always that of
// the user's flags, so that no member can turn TLS off.
func hostOf(addr string) string {
	if u, err := url.Parse(addr); err == nil && strings.Contains(addr, "://") {
		return u.Host
	}
	return addr
}
