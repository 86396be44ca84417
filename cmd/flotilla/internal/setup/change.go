package setup

import (
	"cmp"
	"slices"
	"strings"
)

// replicas is the number of copies of all data, and the number of schedulers.
const replicas = 3

// change is what one run of flotilla init adds to a directory.
type change struct {
	cluster        // as it is afterwards
	isNew   bool   // the run creates the cluster
	added   []host // the new hosts
	renamed []host // the existing ones that get the name of --dns-name
	retired host   // the one that --replace names

	backup, standby placement
	backupKeys      []string
	unencrypted     bool
	standbyKeys     []byte // the content of sourceKeyFile; nil without --standby-key
	pair            pairing

	models      []host // those whose settings the new hosts inherit
	engineGiven bool

	// What the run has done besides, for its output.
	inherited, differing []string // settings
	updated              []string // folders
}

// decide checks the options against a cluster, and writes nothing.
func decide(c cluster, o options) (*change, error) {
	added, err := o.parseHosts()
	if err != nil {
		return nil, err
	}

	if err := checkBackupKeys(o.backupKeys); err != nil {
		return nil, err
	}
	standbyKeys, err := readStandbyKeys(o.standbyKeyFiles)
	if err != nil {
		return nil, err
	}

	ch := &change{
		cluster: c, isNew: len(c.hosts) == 0, added: added, backupKeys: o.backupKeys, standbyKeys: standbyKeys,
		models: slices.Concat(c.hosts, c.removed), engineGiven: o.engine != "", unencrypted: o.unencrypted,
	}
	if ch.isNew {
		err = ch.create(o)
	} else {
		err = ch.extend(o)
	}
	if err != nil {
		return nil, err
	}

	if err := ch.setDNSName(o.dnsName); err != nil {
		return nil, err
	}

	ch.hosts = append(ch.hosts, ch.added...)
	if err := checkAlike(slices.Concat(c.hosts, ch.added)); err != nil {
		return nil, err
	}
	if err := ch.placeJobs(o); err != nil {
		return nil, err
	}
	if err := ch.decidePair(o); err != nil {
		return nil, err
	}
	return ch, ch.checkEncryption()
}

// create puts the schedulers on the first hosts that are in different zones.
func (ch *change) create(o options) error {
	switch {
	case o.replace != "":
		return usage("--replace needs the directory of an existing cluster, and %s has none", ch.dir)
	case len(ch.added) < replicas:
		return usage("a new cluster needs three hosts to survive the loss of one, and --hosts names %d: "+
			"to add a host, name the cluster's directory; to try one machine, run flotilla dev", len(ch.added))
	}

	name, err := clusterName(o.name, ch.abs)
	if err != nil {
		return err
	}

	taken := make(map[string]bool)
	for i := range ch.added {
		h := &ch.added[i]
		h.Engine, h.Cluster = cmp.Or(h.Engine, "pebble"), name

		place := strings.ToLower(cmp.Or(h.Zone, h.Name))
		if len(taken) < replicas && !taken[place] {
			h.Scheduler, taken[place] = true, true
		}
	}
	if len(taken) < replicas {
		return usage("a cluster needs three zones to survive the loss of one, and --zones names %d: "+
			"add a zone, or omit the flag", len(taken))
	}
	return nil
}

// extend adds hosts to an existing cluster.
func (ch *change) extend(o options) error {
	if o.name != "" && o.name != ch.hosts[0].Cluster {
		return usage("%s has a cluster already, and --name is for a new one: to rename it, run flotilla config set cluster-name=NAME", ch.dir)
	}

	// A cluster keeps the services that its operator knows, until the first host is converted.
	allSeparate := !slices.ContainsFunc(ch.hosts, func(h host) bool { return !h.SeparateRoles })
	for i := range ch.added {
		h := &ch.added[i]
		h.Cluster, h.SeparateRoles = ch.hosts[0].Cluster, h.SeparateRoles || allSeparate
		if ch.has(h.Name, replacedFile) {
			return notMet("%s belongs to a host that has left the cluster: to use its address again, "+
				"run flotilla init %s if it had the backup job or the follower, and move that folder away", ch.path(h.Name), ch.argument())
		}
		if ch.has(h.Name) {
			return notMet("%s exists, and is not overwritten: name only new hosts, or a new directory for a new cluster; "+
				"a reinstalled machine uses its old folder again", ch.path(h.Name))
		}
		h.Engine, h.DNSName = cmp.Or(h.Engine, strings.ToLower(ch.hosts[0].Engine)), ch.hosts[0].DNSName
		if !isEngine(h.Engine) {
			return usage("the engine %q in %s is not pebble or badger: correct it, or give --engine",
				h.Engine, ch.path(ch.hosts[0].Name, hostFile))
		}
	}

	if o.replace != "" {
		return ch.replace(strings.ToLower(o.replace))
	}
	for i := range ch.added {
		ch.added[i].Scheduler = len(ch.schedulers())+i < replicas
	}
	return nil
}

// replace gives the new host the duties of an old one.
func (ch *change) replace(name string) error {
	i := slices.IndexFunc(ch.models, named(name))
	switch {
	case len(ch.added) != 1:
		return usage("--replace needs exactly one new host in --hosts")
	case i < 0:
		return notMet("--replace %s is not one of the cluster's hosts: %s", name, joinNames(ch.hosts, ", "))
	}

	schedulers := max(len(ch.schedulers()), replicas)
	ch.retired = ch.models[i]
	ch.hosts = slices.DeleteFunc(slices.Clone(ch.hosts), named(name))

	h := &ch.added[0]
	h.Scheduler, h.Zone = len(ch.schedulers()) < schedulers, cmp.Or(h.Zone, ch.retired.Zone)
	return nil
}

// checkAlike rejects hosts that cannot be in one cluster.
func checkAlike(hosts []host) error {
	first := hosts[0]
	for _, h := range hosts {
		switch {
		case h.isLoopback() != first.isLoopback():
			return usage("only one of the hosts %s and %s is a loopback address, which other machines cannot reach: "+
				"use such addresses for all hosts or for none", first.Name, h.Name)
		case h.Zone == "" && first.Zone != "":
			return usage("the cluster has zones, such as %s: give the zone of %s in --zones", first.Zone, h.Name)
		case h.Zone != "" && first.Zone == "":
			return usage("the cluster was created without zones: omit --zones, and label all stores with flotilla store label")
		}
	}
	return nil
}

// changed returns the hosts that get new services. Without new hosts, a job goes to the first one.
func (ch *change) changed() []host {
	if len(ch.added) == 0 && (ch.backup.host != "" || ch.standby.host != "") {
		return ch.hosts[:1]
	}
	return ch.added
}

func joinNames(hosts []host, separator string) string {
	names := make([]string, len(hosts))
	for i, h := range hosts {
		names[i] = h.Name
	}
	return strings.Join(names, separator)
}
