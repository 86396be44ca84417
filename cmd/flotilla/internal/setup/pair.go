package setup

import (
	"bytes"
	"crypto/x509"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/atomicfile"
	"github.com/flotillakv/flotilla/internal/certinfo"
	"github.com/flotillakv/flotilla/internal/clientdir"
	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/authority"
)

// A paired directory keeps the other site's CA beside its own, and that site's addresses in pairFolder.
// Every run copies them from there to the folders of hosts and applications.
const (
	pairFolder = adminFolder + "/pair"
	pairCAFile = "pair-ca.pem" // in a host's folder
)

var pairKey = key{"security", "pair-ca-path"}

// pairing is what one run does about the other site.
type pairing struct {
	authorities []*x509.Certificate // nil without --pair
	site        *clientdir.Site
	ends        bool

	// The folders that have changed. The servers of hostsToRestart have a new setting too.
	hostsToCopy, hostsToRestart, applications []string
}

func (p *pairing) requested() bool { return p.site != nil || p.ends }

// decidePair reads only the public files of the other site.
func (ch *change) decidePair(o options) (err error) {
	switch {
	case o.unpair && o.pair != "":
		return usage("give either --pair or --unpair")
	case o.unpair && ch.isNew:
		return usage("--unpair needs the directory of an existing cluster, and %s has none", ch.dir)
	case o.pair == "":
		ch.pair.ends = o.unpair
		return nil
	}

	folder := o.pair
	if _, err := os.Stat(filepath.Join(folder, adminFolder, clientFile)); err == nil {
		folder = filepath.Join(folder, adminFolder)
	}
	const wanted = "give the other site's directory, or a folder with the files ca.pem and client.toml of its folder admin"
	settings, err := clientdir.Read(folder)
	if err == nil {
		ch.pair.authorities, err = security.ReadCertificates(clientdir.TLS(folder).CAPath)
	}
	if err != nil {
		return usage("--pair %s cannot be used: %s: %v", o.pair, wanted, err)
	}

	// An application may have another port, and may still trust a CA that this site has retired.
	if other, _ := clientdir.ReadOtherSite(folder); other != nil || settings.Keyspace != "" {
		return usage("--pair %s is the folder of an application: %s", o.pair, wanted)
	}
	own, _ := security.ReadCertificates(ch.authority().KeyPath()) // a new cluster has none yet
	if slices.ContainsFunc(ch.pair.authorities, func(c *x509.Certificate) bool { return slices.ContainsFunc(own, c.Equal) }) {
		return usage("--pair %s has the CA of %s itself: %s", o.pair, ch.dir, wanted)
	}

	// A name that both sites have, such as a load balancer's, is in client.toml already.
	ours := ch.clientSettings("")
	isOurs := func(addr string) bool {
		return slices.Contains(ours.Schedulers, addr) || slices.Contains(ours.Gateways, addr)
	}
	ch.pair.site = &clientdir.Site{
		Schedulers: slices.DeleteFunc(settings.Schedulers, isOurs), Gateways: slices.DeleteFunc(settings.Gateways, isOurs),
	}
	if len(ch.pair.site.Schedulers) == 0 {
		return usage("--pair %s names only the hosts of %s: the sites of a pair need different addresses", o.pair, ch.dir)
	}
	return nil
}

// writePair gives all folders what the directory knows about the other site. It can be repeated.
func (ch *change) writePair() error {
	if !ch.pair.requested() && !ch.has(pairFolder) {
		return nil
	}
	names, err := ch.authority().Names()
	if err != nil {
		return err
	}
	before := make(map[string]string)
	for _, name := range names {
		before[name] = ch.pairedFiles(name)
	}

	if ch.pair.requested() {
		if err := ch.rememberPair(); err != nil {
			return err
		}
	}
	for _, h := range ch.hosts {
		if err := ch.pairHost(h); err != nil {
			return err
		}
	}
	for _, name := range names {
		if err := ch.writeOtherSite(name); err != nil {
			return err
		}
		if ch.pairedFiles(name) != before[name] {
			ch.pair.applications = append(ch.pair.applications, name)
		}
	}
	return nil
}

// pairedFiles returns the content of those files of a client folder that a pairing changes.
func (c cluster) pairedFiles(name string) string {
	authorities, _ := os.ReadFile(clientdir.TLS(c.path(name)).CAPath) // a missing file counts as empty
	addresses, _ := os.ReadFile(c.path(name, clientdir.OtherSiteFile))
	return string(authorities) + string(addresses)
}

func (ch *change) rememberPair() error {
	if err := ch.authority().Pair(ch.pair.authorities); err != nil {
		return err
	}
	if ch.pair.ends {
		return os.RemoveAll(ch.path(pairFolder))
	}
	if err := os.MkdirAll(ch.path(pairFolder), 0o700); err != nil {
		return err
	}
	return clientdir.WriteOtherSite(ch.path(pairFolder), ch.pair.site)
}

// pairHost gives a host the other site's CA and the setting that names it, or removes both.
func (ch *change) pairHost(h host) (err error) {
	file := ch.path(h.Name, pairCAFile)
	before, _ := os.ReadFile(file) // a host has none at first
	var authorities []byte
	if ch.pair.ends {
		err = os.RemoveAll(file)
	} else if authorities, err = os.ReadFile(ch.authority().PairPath()); err == nil {
		err = atomicfile.Write(file, authorities, 0o644)
	}
	if err != nil {
		return err
	}

	restart := false
	for _, role := range h.roles() {
		s := h.section(role)
		config := ch.path(h.Name, s.file)
		present, err := ch.readSection(h.Name, s)
		switch {
		case err != nil:
			return command.Usage(err)
		case ch.pair.ends == (present[pairKey] == nil):
			continue
		case ch.pair.ends:
			err = editFile(config, func(text []byte) ([]byte, error) { return document(text).remove(s.key(pairKey)), nil })
		default:
			err = setInFile(config, s.key(pairKey), ch.valuesFor(h).Config(pairCAFile))
		}
		if err != nil {
			return err
		}
		restart = true
	}

	switch {
	case slices.ContainsFunc(ch.added, named(h.Name)):
	case restart:
		ch.pair.hostsToRestart = append(ch.pair.hostsToRestart, h.Name)
	case !bytes.Equal(before, authorities):
		ch.pair.hostsToCopy = append(ch.pair.hostsToCopy, h.Name)
	}
	return nil
}

// WriteOtherSite gives a client folder in a directory of flotilla init the addresses of the other site,
// if the directory is paired and the folder is an application's.
func WriteOtherSite(dir, name string) error {
	if !(cluster{dir: dir}).has(pairFolder) {
		return nil
	}
	c, err := readCluster(dir)
	if err != nil {
		return err
	}
	return c.writeOtherSite(name)
}

func (c cluster) writeOtherSite(name string) error {
	settings, err := clientdir.Read(c.path(name))
	certificate, _ := c.authority().Certificate(name)
	if err != nil || certificate == nil || !certinfo.IsApplication(certificate) {
		return nil
	}
	site, err := clientdir.ReadOtherSite(c.path(pairFolder))
	if err != nil {
		return err
	}

	if port := c.etcdPortIn(settings); site != nil && port != "" { // a standby copies the ports
		for i, url := range site.Gateways {
			site.Gateways[i] = "https://" + net.JoinHostPort(hosts.NameOf(url), port)
		}
	}
	return clientdir.WriteOtherSite(c.path(name), site)
}

// etcdPortIn returns the port at which an application reaches the hosts, or "" for the gateways' own.
func (c cluster) etcdPortIn(s clientdir.Settings) string {
	for _, url := range s.Gateways {
		if name, port := hosts.NameOf(url), portOf(url); c.has(name, hostFile) && port != c.ports[authority.Gateway] {
			return port
		}
	}
	return ""
}

// printPair says what must be copied and restarted.
func (ch *change) printPair(con *command.Console) {
	p, rehearsal := &ch.pair, ch.hosts[0].isLoopback()
	copyAnd := func(hosts []string, commands string) {
		con.Printf("  for host in %s; do\n    scp -r %s/$host/* root@$host:/etc/flotilla/%s\n  done\n",
			strings.Join(hosts, " "), ch.argument(), commands)
	}

	switch {
	case len(p.hostsToRestart) > 0 && rehearsal:
		con.Printf("\nRestart the servers of %s, which have a new setting.\n", strings.Join(p.hostsToRestart, ", "))
	case len(p.hostsToRestart) > 0:
		con.Printf("\nThe servers have a new setting. Copy their folders, and restart one host at a time:\n")
		copyAnd(p.hostsToRestart, "\n    flotilla host can-stop $host --wait --client-dir "+ch.argument(adminFolder)+" || break"+
			"\n    ssh root@$host systemctl start flotilla-restart")
	}
	if len(p.hostsToCopy) > 0 && !rehearsal {
		con.Printf("\nThe other site has another CA. Copy these folders; the servers need no restart:\n")
		copyAnd(p.hostsToCopy, "")
	}
	if len(p.applications) > 0 {
		con.Printf("\nThe folders of these applications have changed, so hand them out again: %s.\n", strings.Join(p.applications, ", "))
	}

	if p.site != nil && (ch.isNew || len(p.hostsToRestart) > 0) {
		con.Printf(`
Unless the other site is paired already, run flotilla init for its directory with --pair %s.
If a load balancer is in front of both sites, each gateway's certificate needs that name:
  flotilla cert renew HOST/gateway --add-hosts NAME --dir %[1]s
`, ch.argument())
	}
	if p.site != nil && len(p.hostsToRestart) > 0 {
		con.Notef("this cluster will accept the other site's applications: revoke here too what was revoked only there; " +
			"flotilla status lists that on a paired standby")
	}
}
