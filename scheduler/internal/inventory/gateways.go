package inventory

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"net"
	"time"

	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

const (
	// maxGateways keeps their record below etcd's limit for one write.
	maxGateways = 1024

	// silentAfter is longer than three of a gateway's pauses between its reports.
	silentAfter = 15 * time.Second

	// forgottenAfter is how long a silent gateway raises an alert, as no command removes one.
	forgottenAfter = 24 * time.Hour
)

type gateway struct {
	Addr        string `json:"addr"`
	BesideStore bool   `json:"beside_store,omitempty"` // a store has run on the same host

	heard    time.Time // its last report, or the beginning of the term
	config   clusterconfig.Values
	reported bool // in this term
}

func (g gateway) silent(now time.Time) bool { return now.Sub(g.heard) > silentAfter }

// NoteGateway records the report of a gateway, which other machines reach at addr.
func (in *Inventory) NoteGateway(name, addr string, config clusterconfig.Values) {
	in.mu.Lock()
	defer in.mu.Unlock()

	if g, known := in.gateways[name]; known || len(in.gateways) < maxGateways {
		g.Addr, g.heard, g.config, g.reported = addr, in.o.Env.Now(), config, true
		in.gateways[name] = g
	}
}

// GatewayWithout returns the address of a running gateway whose release lacks a key, or "".
func (in *Inventory) GatewayWithout(key string) string {
	now := in.o.Env.Now()
	for _, g := range in.currentGateways() {
		if g.reported && !g.silent(now) && g.config[key] == nil {
			return g.Addr
		}
	}
	return ""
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
		in.gateways[name] = g
	}
	return nil
}

// saveGateways writes only if the list has changed.
func (in *Inventory) saveGateways(ctx context.Context) error {
	in.forgetGateways()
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

// forgetGateways drops the gateways that have been silent for long, and the silent ones whose host
// has left the cluster.
func (in *Inventory) forgetGateways() {
	hasStore := make(map[string]bool)
	for _, s := range in.o.Stores() {
		if !s.Removed() {
			hasStore[hostOf(s.Meta.Address)] = true
		}
	}

	in.mu.Lock()
	defer in.mu.Unlock()
	now := in.o.Env.Now()
	for name, g := range in.gateways {
		switch besideStore := hasStore[hostOf(g.Addr)]; {
		case now.Sub(g.heard) > forgottenAfter, g.BesideStore && !besideStore && g.silent(now):
			delete(in.gateways, name)
		case besideStore:
			g.BesideStore = true
			in.gateways[name] = g
		}
	}
}

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr) // a store that has not registered has no address
	return host
}
