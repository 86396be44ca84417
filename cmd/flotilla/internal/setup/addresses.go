package setup

import (
	"cmp"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/security/authority"
)

// addressList describes a key that lists the servers of one role.
type addressList struct {
	key    key
	role   authority.Role
	scheme string
}

const clientFile = "client.toml"

var (
	endpoints   = addressList{key{"pd", "endpoints"}, authority.Scheduler, ""}
	joinList    = addressList{key{"", "join"}, authority.Scheduler, "https://"}
	foundersKey = key{"", "initial-cluster"}

	serverLists = map[authority.Role][]addressList{
		authority.Scheduler: {joinList},
		authority.Store:     {endpoints},
		authority.Gateway:   {endpoints},
	}
	clientLists = []addressList{
		{key{"", "schedulers"}, authority.Scheduler, ""},
		{key{"", "gateways"}, authority.Gateway, "https://"},
	}
)

// readPort replaces the default port of a role with that of most hosts, which a new host inherits.
func (c cluster) readPort(role authority.Role, listen, advertise key) {
	var ports []string
	for _, h := range c.hosts {
		values, _ := c.readSection(h.Name, h.section(role)) // updateAddresses reports a damaged file
		if addrs := append(entriesOf(values[advertise]), entriesOf(values[listen])...); len(addrs) > 0 {
			ports = append(ports, portOf(addrs[0]))
		}
	}
	port, _ := majority(ports, len(ports))
	c.ports[role] = cmp.Or(port, c.ports[role])
}

// addressUpdate makes all folders of a directory name the hosts that it has now.
type addressUpdate struct {
	cluster
	certificates []*x509.Certificate // without those of former hosts
	changed      []string            // the folders at the top of the directory
}

// updateAddresses returns the folders that it has changed. It goes on after an error.
func (c cluster) updateAddresses() (changed []string, err error) {
	names, err := c.authority().Names()
	if err != nil {
		return nil, err
	}

	u := addressUpdate{cluster: c}
	type file struct {
		folder string
		section
		lists []addressList
	}
	var files []file
	for _, h := range c.hosts {
		for _, role := range h.roles() {
			files = append(files, file{h.Name, h.section(role), serverLists[role]})
		}
	}
	for _, name := range names {
		if top, _, _ := strings.Cut(name, "/"); c.has(top, replacedFile) {
			continue
		}
		files = append(files, file{name, section{file: clientFile}, clientLists})
		if certificate, err := c.authority().Certificate(name); err == nil { // a damaged one serves nobody
			u.certificates = append(u.certificates, certificate)
		}
	}

	failed := make(map[string]error) // a file with several sections is reported once
	for _, f := range files {
		if path := c.path(f.folder, f.file); c.has(f.folder, f.file) && failed[path] == nil {
			failed[path] = u.updateFile(f.folder, f.section, f.lists)
			err = errors.Join(err, failed[path])
		}
	}
	if err != nil {
		err = fmt.Errorf("some files keep their old addresses until you correct this and run flotilla init %s: %w",
			c.argument(), err)
	}
	return u.changed, err
}

func (u *addressUpdate) updateFile(folder string, s section, lists []addressList) error {
	path := u.path(folder, s.file)
	present, err := u.readSection(folder, s)
	if err != nil {
		return err
	}

	top, _, _ := strings.Cut(folder, "/")
	if founders := entriesOf(present[foundersKey]); present[joinList.key] == nil && u.outdated(founders) {
		u.changed = appendNew(u.changed, top)
		return editFile(path, func(text []byte) ([]byte, error) { return u.joinInstead(s, text) })
	}

	for _, list := range lists {
		before := entriesOf(present[list.key])
		after := u.current(list, before)
		if len(before) == 0 || slices.Equal(before, after) {
			continue
		}

		var value any = after
		if _, isText := present[list.key].(string); isText {
			value = strings.Join(after, ",")
		}
		if err := setInFile(path, s.key(list.key), value); err != nil {
			return err
		}
		u.changed = appendNew(u.changed, top)
	}
	return nil
}

// outdated reports whether one of the first schedulers has left.
func (u *addressUpdate) outdated(founders []string) bool {
	return slices.ContainsFunc(founders, func(entry string) bool {
		_, url, _ := strings.Cut(entry, "=") // the member's name comes first
		return !u.serves(hosts.NameOf(url), authority.Scheduler)
	})
}

// joinInstead replaces initial-cluster. With a shorter list there, the remaining schedulers would
// create a second cluster if they lost their disks.
func (u *addressUpdate) joinInstead(s section, text []byte) ([]byte, error) {
	value, err := tomlValue(strings.Join(u.current(joinList, nil), ","))
	return document(text).rename(s.key(foundersKey), joinList.key.name).set(s.key(joinList.key), value), err
}

// current returns a list without the servers that have left, and with those that it lacks.
func (u *addressUpdate) current(list addressList, before []string) (after []string) {
	var ports []string // an application of etcd's API has its own
	for _, entry := range before {
		if name, own := hosts.NameOf(entry), portOf(entry); own != "" && u.has(name, hostFile) {
			ports = append(ports, own)
		}
	}
	port := u.ports[list.role]
	if usual, found := majority(ports, len(ports)); found {
		port = usual
	} else if len(ports) > 0 {
		port = ports[0]
	}

	var listed []string
	for _, entry := range before {
		if name, own := hosts.NameOf(entry), portOf(entry); own != port && !u.has(name, replacedFile) || u.serves(name, list.role) {
			after, listed = append(after, entry), append(listed, name)
		}
	}
	if len(ports) == 0 && len(before) > 0 && len(after) == len(before) {
		return after // the user has chosen a load balancer
	}

	for _, name := range u.namesOf(list.role) {
		if !slices.Contains(listed, name) {
			after = append(after, list.scheme+name+":"+port)
		}
	}
	return after
}

// serves reports whether clients can reach a server under a name. Users delete the folders of lost
// hosts, and add names of their own. The certificates tell these apart.
func (u *addressUpdate) serves(name string, role authority.Role) bool {
	if u.has(name, hostFile) {
		return slices.Contains(u.namesOf(role), name) || !u.has(name, replacedFile) && u.has(name, string(role))
	}
	return name != u.formerName && slices.ContainsFunc(u.certificates, func(c *x509.Certificate) bool {
		return c.Subject.CommonName == string(role) && c.VerifyHostname(name) == nil
	})
}

// entriesOf returns the elements of an array, or of a text with commas.
func entriesOf(value any) (entries list) {
	switch value := value.(type) {
	case string:
		_ = entries.Set(value) // it cannot fail
	case []any:
		for _, element := range value {
			entries = append(entries, fmt.Sprint(element))
		}
	}
	return entries
}

// portOf accepts host:port and URLs. The result is empty for anything else.
func portOf(entry string) string {
	if _, rest, found := strings.Cut(entry, "://"); found {
		entry = strings.TrimSuffix(rest, "/")
	}
	_, port, _ := net.SplitHostPort(entry)
	return port
}
