package inventory

import (
	"maps"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

const (
	// forgottenAfter is how long a silent gateway raises findings and alerts.
	forgottenAfter = 24 * time.Hour

	// Gateways that first report within sameStart were started together, so none replaces another.
	sameStart = time.Minute

	// longestOverlap is how long a gateway may go on running beside its replacement.
	longestOverlap = 10 * time.Minute
)

// reviewGateways records which gateways have ended, so that the next leader knows it too. It forgets
// those that are gone for good.
func (in *Inventory) reviewGateways() {
	hasStore := make(map[string]bool)
	for _, s := range in.o.Stores() {
		if !s.Removed() {
			hasStore[hosts.NameOf(s.Meta.Address)] = true
		}
	}

	in.mu.Lock()
	defer in.mu.Unlock()

	now := in.o.Env.Now()
	var running, silent []string
	for _, name := range slices.Sorted(maps.Keys(in.gateways)) {
		g := in.gateways[name]
		g.BesideStore = g.BesideStore || hasStore[g.host()]
		switch state := g.state(now); {
		case state == admin.GatewayUp:
			running = append(running, name)
		case g.silent(now):
			silent = append(silent, name)
			if state != admin.GatewayUnknown && g.AnnouncesStop {
				g.Ended, g.EndedAt = state, g.heard
			}
		}
		in.gateways[name] = g
	}

	for _, name := range silent {
		g := in.gateways[name]
		hostHasLeft := g.BesideStore && !hasStore[g.host()]

		// An outage of all gateways must not end merely because it has lasted long.
		inOutage := len(running) == 0 && g.Ended == admin.GatewayDown
		if hostHasLeft || now.Sub(g.heard) > forgottenAfter && !inOutage || in.takeReplacement(g, running) {
			delete(in.gateways, name)
		}
	}
}

// takeReplacement reports whether a running gateway has taken the place of a silent one. Each
// gateway replaces only one other. REQUIRES: in.mu.
func (in *Inventory) takeReplacement(old gateway, running []string) bool {
	for _, name := range running {
		if g := in.gateways[name]; !g.HasReplaced && g.mayReplace(old) {
			g.HasReplaced = true
			in.gateways[name] = g
			return true
		}
	}
	return false
}

// mayReplace reports whether g looks like the successor of a gateway under a new name, as the pods
// of a Deployment are. A gateway beside a store belongs to that host, and is replaced only there.
func (g gateway) mayReplace(old gateway) bool {
	samePlace := g.host() == old.host() || !g.BesideStore && !old.BesideStore
	startedAfterwards := g.Since.After(old.heard)
	overlapped := g.Since.Sub(old.Since) > sameStart && old.heard.Sub(g.Since) < longestOverlap
	return samePlace && (startedAfterwards || overlapped)
}
