package setup

import (
	"net"
	"path"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/security/authority"
)

// setDNSName gives all hosts the name that outlasts them.
func (ch *change) setDNSName(name string) error {
	switch name = strings.ToLower(name); {
	case name == "":
		return nil
	case checkHostName(name) != nil || net.ParseIP(name) != nil:
		return usage("--dns-name %.80q is not a DNS name: give it without a scheme or port, as in kv.example.com", name)
	case ch.has(name, hostFile) || slices.ContainsFunc(ch.added, named(name)):
		return usage("--dns-name %s is the name of a host: choose one that can move to other hosts", name)
	}

	for i := range ch.added {
		ch.added[i].DNSName = name
	}
	for i := range ch.hosts {
		if h := &ch.hosts[i]; h.DNSName != name {
			ch.formerName, h.DNSName = h.DNSName, name
			ch.renamed = append(ch.renamed, *h)
		}
	}
	return nil
}

// addDNSName extends the certificates of an existing host. host.toml comes last, so that the same
// command completes an interrupted run.
func (w *writer) addDNSName(h host) error {
	certificates := []string{path.Join(h.Name, string(authority.Gateway))}
	if h.Scheduler {
		certificates = append(certificates, path.Join(h.Name, string(authority.Scheduler)))
	}

	if err := w.authority().RenewWithHosts(certificates, []string{h.DNSName}, certificateLife); err != nil {
		return err
	}
	return w.writeTemplate(h, hostFile)
}
