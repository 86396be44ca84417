package setup

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"regexp"
	"slices"
	"strconv"

	"github.com/pelletier/go-toml/v2"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/atomicfile"
	"github.com/flotillakv/flotilla/internal/textfile"
)

// The files gateway.toml are the only record of the ports of etcd's API. Users edit them too, so
// they are extended, and never generated again.

var listenHeader = regexp.MustCompile(`(?m)^\[etcd\.listen\].*\n`)

// parseEtcdPorts returns the port of each keyspace in a gateway.toml. It returns none for a
// malformed file, which the gateway explains better.
func parseEtcdPorts(file []byte) map[string]int {
	var config struct {
		Etcd struct{ Listen map[string]string }
	}
	text, _, err := textfile.Decode(file)
	if err != nil || toml.Unmarshal(text, &config) != nil {
		return nil
	}

	ports := make(map[string]int)
	for name, addr := range config.Etcd.Listen {
		_, digits, _ := net.SplitHostPort(addr) // empty after an error
		if port, err := strconv.Atoi(digits); err == nil {
			ports[name] = port
		}
	}
	return ports
}

func (c cluster) etcdPortsOf(h host) map[string]int {
	file, _ := os.ReadFile(c.path(h.Name, gatewayFile)) // a new host has none yet
	return parseEtcdPorts(file)
}

// etcdPorts returns the port of each keyspace that any host serves.
func (c cluster) etcdPorts() map[string]int {
	all := make(map[string]int)
	for _, h := range c.hosts {
		maps.Copy(all, c.etcdPortsOf(h))
	}
	return all
}

// etcdPortFor returns the keyspace's port, or else one above those of all other keyspaces.
func (c cluster) etcdPortFor(keyspace string) int {
	next := command.EtcdPort
	for _, h := range c.hosts {
		for name, port := range c.etcdPortsOf(h) {
			if name == keyspace {
				return port
			}
			next = max(next, port+1)
		}
	}
	return next
}

// addEtcdPort extends a host's gateway.toml. Its error says how to do that by hand.
func (c cluster) addEtcdPort(h host, keyspace string, port int) error {
	path, line := c.path(h.Name, gatewayFile), fmt.Sprintf(`%s = "%s:%d"`, keyspace, h.listen(), port)

	file, err := os.ReadFile(path)
	file = withListener(file, line)
	if err == nil && parseEtcdPorts(file)[keyspace] != port {
		err = errors.New("it is malformed, or sets that key in another form")
	}
	if err == nil {
		err = atomicfile.Write(path, file, 0o644)
	}

	if err != nil {
		return fmt.Errorf("add %s to etcd.listen in %s yourself: %w", line, path, err)
	}
	return nil
}

func withListener(file []byte, line string) []byte {
	if header := listenHeader.FindIndex(file); header != nil {
		return slices.Insert(file, header[1], []byte(line+"\n")...)
	}
	return fmt.Appendf(file, "\n[etcd.listen]\n%s\n", line)
}
