package inventory

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/internal/finding"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

const (
	// maxGateways keeps their record below etcd's limit for one write.
	maxGateways = 1024

	// startAllowance is how long a gateway may take to report to a new leader before it counts as
	// down. The whole cluster may be starting, and scripts start the gateways last.
	startAllowance = 5 * time.Minute

	// lateReport is how long after a gateway's last report an earlier one may still arrive.
	lateReport = time.Second
)

type gateway struct {
	Addr        string `json:"addr"`
	BesideStore bool   `json:"beside_store,omitempty"` // a store has run on the same host

	// A leader of 0.5.0 drops these fields.
	Since         time.Time `json:"since,omitzero"`           // its first report ever
	AnnouncesStop bool      `json:"announces_stop,omitempty"` // its release says when it stops in order
	HasReplaced   bool      `json:"has_replaced,omitempty"`   // another gateway was forgotten in its favor
	Ended         string    `json:"ended,omitempty"`          // GatewayDown or GatewayStopped, once a leader has seen that
	EndedAt       time.Time `json:"ended_at,omitzero"`

	heard    time.Time // its last report, or the beginning of the term if that is not known
	config   clusterconfig.Values
	reported bool // in this term
}

func (g gateway) silent(now time.Time) bool { return now.Sub(g.heard) > finding.GatewaySilentAfter }

func (g gateway) host() string { return hosts.NameOf(g.Addr) }

// state returns one of the states of admin.Gateway.
func (g gateway) state(now time.Time) string {
	switch {
	case g.Ended != "":
		return g.Ended
	case g.reported && !g.silent(now):
		return admin.GatewayUp
	case !g.reported && now.Sub(g.heard) <= startAllowance:
		return admin.GatewayUnknown
	case g.AnnouncesStop:
		return admin.GatewayDown
	}
	return admin.GatewayStopped
}

// GatewayReport is the part of a gateway's report that the inventory keeps.
type GatewayReport struct {
	Addr          string // at which other machines reach the gateway
	Config        clusterconfig.Values
	AnnouncesStop bool // its release sets Stopping
	Stopping      bool
}

// NoteGateway records the report of a gateway.
func (in *Inventory) NoteGateway(name string, r GatewayReport) {
	in.mu.Lock()
	defer in.mu.Unlock()

	now := in.o.Env.Now()
	g, known := in.gateways[name]
	switch {
	case !known && (r.Stopping || len(in.gateways) >= maxGateways):
		return
	case !known:
		g.Since = now
	case g.Ended == admin.GatewayStopped && now.Sub(g.EndedAt).Abs() < lateReport:
		return
	}

	g.Addr, g.AnnouncesStop, g.heard, g.config, g.reported = r.Addr, r.AnnouncesStop, now, r.Config, true
	g.Ended, g.EndedAt = "", time.Time{}
	if r.Stopping {
		g.Ended, g.EndedAt = admin.GatewayStopped, now
	}
	in.gateways[name] = g
}

// ForgetGateway drops a gateway until it reports again.
func (in *Inventory) ForgetGateway(name string) {
	in.mu.Lock()
	defer in.mu.Unlock()
	delete(in.gateways, name)
}

// Gateways returns all known gateways, sorted by name.
func (in *Inventory) Gateways() (all []finding.Gateway) {
	now, gateways := in.o.Env.Now(), in.currentGateways()
	for _, name := range slices.Sorted(maps.Keys(gateways)) {
		g := gateways[name]
		all = append(all, finding.Gateway{
			Name: name, Host: g.host(), State: g.state(now), Silence: now.Sub(g.heard), BesideStore: g.BesideStore,
		})
	}
	return all
}

func (in *Inventory) currentGateways() map[string]gateway {
	in.mu.Lock()
	defer in.mu.Unlock()
	return maps.Clone(in.gateways)
}

func (in *Inventory) loadGateways(ctx context.Context) error {
	in.saved, in.gateways = []byte("{}"), make(map[string]gateway)
	item, err := in.o.KV.Get(ctx, storage.GatewaysPath)
	if err != nil || item == nil {
		return err
	}

	in.saved = item.Value
	var stored map[string]gateway
	if json.Unmarshal(item.Value, &stored) != nil {
		return nil // the running gateways report again
	}
	for name, g := range stored {
		g.heard = in.o.Env.Now()
		if g.Ended != "" && g.EndedAt.Before(g.heard) {
			g.heard = g.EndedAt
		}
		in.gateways[name] = g
	}
	return nil
}

// saveGateways writes only if the list has changed.
func (in *Inventory) saveGateways(ctx context.Context) error {
	in.reviewGateways()
	text, err := json.Marshal(in.currentGateways())
	if err != nil || bytes.Equal(text, in.saved) {
		return err
	}

	in.saved = nil // a write that fails may still take effect
	if err := storage.Replace(ctx, in.o.KV, storage.Put(storage.GatewaysPath, text)); err != nil {
		return err
	}
	in.saved = text
	return nil
}
