package keyspace

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// ConfigPortPrefix begins the keys in the Config of DEFAULT that record the ports of etcd's API, as
// in "flotilla.port.8380": "open kube". They are there because DEFAULT is never dropped, and because
// schedulers and backups of earlier releases keep its Config.
const ConfigPortPrefix = "flotilla.port."

const (
	// FirstEtcdPort and lastEtcdPort bound the ports that the cluster chooses. They lie between the
	// usual ports of a gateway and of a store.
	FirstEtcdPort = 8380
	lastEtcdPort  = 20159

	// MaxPort is the highest port of TCP.
	MaxPort = 1<<16 - 1
)

// PortState says which gateways listen on a port.
type PortState string

// The states of a port. In each of them, a gateway also serves what its own configuration names.
const (
	PortOpen       PortState = "open"       // all gateways listen while the keyspace exists
	PortConfigured PortState = "configured" // it was found in a gateway's configuration
	PortClosed     PortState = "closed"     // the keyspace's last application was removed
	PortRetired    PortState = "retired"    // it has no keyspace, and is not handed out again
)

// EtcdPort is a port that serves etcd's API, or has done so. It belongs to the name of a keyspace,
// so a keyspace that is dropped and restored keeps it.
type EtcdPort struct {
	Number   int
	State    PortState
	Keyspace string
}

// EtcdPorts has all ports that a cluster has ever used, by number. A keyspace has at most one.
type EtcdPorts map[int]EtcdPort

// ParseEtcdPorts returns the valid ports in the Config of DEFAULT, and an error if there are others.
func ParseEtcdPorts(config map[string]string) (ports EtcdPorts, err error) {
	ports = make(EtcdPorts)
	owners := make(map[string]bool)
	for _, key := range slices.Sorted(maps.Keys(config)) {
		digits, isPort := strings.CutPrefix(key, ConfigPortPrefix)
		if !isPort {
			continue
		}

		number, _ := strconv.Atoi(digits) // the comparison below finds an error
		state, name, _ := strings.Cut(config[key], " ")
		p := EtcdPort{Number: number, State: PortState(state), Keyspace: name}
		if strconv.Itoa(number) != digits || !p.valid() || name != "" && owners[name] {
			err = fmt.Errorf("%.40q cannot be %.80q: change the ports of etcd's API with flotilla app", key, config[key])
			continue
		}
		ports[number], owners[name] = p, true
	}
	return ports, err
}

func (p EtcdPort) valid() bool {
	switch {
	case p.Number < 1 || p.Number > MaxPort:
		return false
	case p.State == PortRetired:
		return p.Keyspace == ""
	}
	return slices.Contains([]PortState{PortOpen, PortConfigured, PortClosed}, p.State) && CheckName(p.Keyspace) == nil
}

// EtcdPorts returns a copy of the cluster's ports. It leaves out invalid entries, which a scheduler of
// an earlier release may have accepted.
func (c *Catalog) EtcdPorts() EtcdPorts {
	var config map[string]string
	if k := c.Named(DefaultName); k != nil {
		config = k.Config
	}
	ports, _ := ParseEtcdPorts(config)
	return ports
}

// SetEtcdPorts replaces the cluster's ports. It does nothing in a catalog without DEFAULT, which has
// no etcd keyspace either.
func (c *Catalog) SetEtcdPorts(ports EtcdPorts) {
	k := c.Named(DefaultName)
	if k == nil || len(ports) == 0 {
		return
	}

	config := make(map[string]string)
	maps.Copy(config, k.Config)
	maps.DeleteFunc(config, func(key, _ string) bool { return strings.HasPrefix(key, ConfigPortPrefix) })
	for number, p := range ports { //deterministic: fills a map
		config[ConfigPortPrefix+strconv.Itoa(number)] = strings.TrimSpace(string(p.State) + " " + p.Keyspace)
	}
	k.Config = config
}

// OpenEtcdPorts returns the ports on which every gateway should listen, by the name of the keyspace.
func (c *Catalog) OpenEtcdPorts() map[string]int {
	open := make(map[string]int)
	for _, p := range c.EtcdPorts() { //deterministic: fills a map
		if p.State != PortOpen {
			continue
		}
		if k := c.Named(p.Keyspace); k != nil && k.Etcd() && !k.Dropped() {
			open[k.Name] = p.Number
		}
	}
	return open
}

// Dropped reports whether the keyspace's data is deleted, or will be.
func (k *Keyspace) Dropped() bool {
	return k.DropAt != 0 || k.State == Archived || k.State == Tombstone
}

// HasDroppedEtcd reports whether the last keyspace with a name is known to have been dropped. Its
// port shows that for longer than its tombstone.
func (c *Catalog) HasDroppedEtcd(name string) bool {
	if k := c.Named(name); k != nil {
		return k.Dropped()
	}
	return c.EtcdPorts().Of(name).Number != 0 ||
		slices.ContainsFunc(c.Keyspaces, func(k Keyspace) bool { return k.Name == name })
}

// Of returns the port of a keyspace, or the zero value.
func (ports EtcdPorts) Of(name string) EtcdPort {
	for _, p := range ports { //deterministic: at most one matches
		if p.Keyspace == name && p.State != PortRetired {
			return p
		}
	}
	return EtcdPort{}
}

// Set records a port, and retires any other port of its keyspace.
func (ports EtcdPorts) Set(p EtcdPort) {
	if old := ports.Of(p.Keyspace); old.Number != 0 {
		ports.Retire(old.Number)
	}
	ports[p.Number] = p
}

// Retire takes a port from its keyspace, if it has one, and keeps it from being handed out.
func (ports EtcdPorts) Retire(number int) {
	ports[number] = EtcdPort{Number: number, State: PortRetired}
}

// Next returns a port that is neither recorded nor in avoid, or 0 if none is left. It fills no gap,
// because an application may have had that port before the cluster recorded any.
func (ports EtcdPorts) Next(avoid ...int) int {
	next := FirstEtcdPort
	for number := range ports { //deterministic: a maximum
		if number <= lastEtcdPort {
			next = max(next, number+1)
		}
	}
	for slices.Contains(avoid, next) {
		next++
	}

	if next > lastEtcdPort {
		return 0
	}
	return next
}

// Merge adds the ports of another catalog, and changes none that is recorded already.
func (ports EtcdPorts) Merge(other EtcdPorts) {
	for number, p := range other { //deterministic: no two share a number or a keyspace
		switch {
		case ports[number].Number != 0:
		case ports.Of(p.Keyspace).Number != 0:
			ports.Retire(number)
		default:
			ports[number] = p
		}
	}
}
