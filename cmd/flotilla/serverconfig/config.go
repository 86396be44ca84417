package serverconfig

import (
	"errors"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/logging"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/server"
)

// File is the name of the configuration in a host's folder. A folder without that file is for
// separate processes.
const File = "server.toml"

var allRoles = []string{clusterconfig.Scheduler, clusterconfig.Store, clusterconfig.Gateway}

// Config holds the settings of flotilla server.
type Config struct {
	// Roles are the roles that the process runs: scheduler, store and gateway, or some of them. The
	// section of any other role is read, and has no effect.
	Roles []string `toml:"roles"`
	// MemoryLimit is the memory limit of the whole process. A scheduler takes 256 MiB of it, and the
	// store and the gateway share the rest equally, unless their sections set a limit. 0 means the
	// sum of these parts, with a quarter of the memory of the machine or cgroup for the store, and as
	// much for the gateway.
	MemoryLimit quantity.Size `toml:"memory-limit"`

	Log       logging.Config `toml:"log"`
	Scheduler server.Config  `toml:"scheduler" without:"log"`
	Store     node.Config    `toml:"store" without:"log"`
	Gateway   gateway.Config `toml:"gateway" without:"log"`
}

// Default returns the configuration of all roles on the loopback interface.
func Default() Config {
	c := Config{
		Roles: slices.Clone(allRoles), Log: logging.DefaultConfig(),
		Scheduler: server.DefaultConfig(), Store: node.DefaultConfig(), Gateway: gateway.DefaultConfig(),
	}
	c.Gateway.Gateway.MemoryLimit = 0 // Settled derives it
	return c
}

// Runs reports whether the process runs a role.
func (c *Config) Runs(role string) bool { return slices.Contains(c.Roles, role) }

// Section is the configuration of one role.
type Section interface {
	Validate() error
	CheckFiles() error
}

// Sections returns the configurations of the roles that run, by the names of their sections.
func (c *Config) Sections() map[string]Section {
	sections := map[string]Section{clusterconfig.Scheduler: &c.Scheduler, clusterconfig.Store: &c.Store, clusterconfig.Gateway: &c.Gateway}
	for _, role := range allRoles {
		if !c.Runs(role) {
			delete(sections, role)
		}
	}
	return sections
}

// Settled returns the configuration in which each role has its share of the memory, and the
// settings of the log, which it shows on its status port.
func (c Config) Settled() Config {
	c.divideMemory()
	c.Scheduler.Log, c.Store.Log, c.Gateway.Log = c.Log, c.Log, c.Log
	return c
}

// Validate checks all settings. Its error joins a complaint.Bad for each invalid value.
func (c *Config) Validate() error {
	bad := complaint.List{Of: "server"}
	bad.When(len(c.Roles) == 0, "roles", "must name at least one of scheduler, store and gateway")
	for _, role := range c.Roles {
		bad.When(!slices.Contains(allRoles, role), "roles", "%q is not scheduler, store or gateway", role)
	}
	c.Log.Check(bad.Add)

	checked := *c
	if !c.checkMemory(&bad) {
		checked.MemoryLimit = 0 // or each role would repeat the complaint
	}
	return checked.checkSections(&bad, Section.Validate)
}

// CheckFiles reports a log file that cannot be created, and a certificate that others would reject.
func (c *Config) CheckFiles() error {
	bad := complaint.List{Of: "server"}
	if err := c.Log.File.CheckPlace(); err != nil {
		bad.Add("log.file.filename", "%v", err)
	}
	return c.checkSections(&bad, Section.CheckFiles)
}

// checkSections adds the complaints of each role, with the keys as this configuration names them.
// The roles keep their default settings of the log, because the caller checks the process's own.
func (c Config) checkSections(bad *complaint.List, check func(Section) error) error {
	c.divideMemory()
	sections := c.Sections()
	for _, role := range allRoles {
		if sections[role] == nil {
			continue
		}

		err := check(sections[role])
		if err != nil && !errors.As(err, new(*complaint.Bad)) {
			bad.Add(role, "%v", err)
		}
		for _, b := range complaint.In(err) {
			var with []string
			for _, key := range b.With {
				with = append(with, role+"."+key)
			}
			if strings.HasSuffix(b.Key, ".memory-limit") {
				with = append(with, "memory-limit")
			}
			bad.Clash(true, role+"."+b.Key, with, "%s", b.Why)
		}
	}
	return bad.Err()
}
