package setup

import (
	"net"
	"net/url"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/internal/clusterconfig"
)

// maxHosts limits one run.
const maxHosts = 256

var (
	validHost = regexp.MustCompile(`^[a-z0-9][a-z0-9_-]{0,62}(\.[a-z0-9][a-z0-9_-]{0,62})*$`)
	numeric   = regexp.MustCompile(`^[0-9.]+$`)
	validZone = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._-]{0,61}[A-Za-z0-9])?$`)
)

// options are the flags of flotilla init.
type options struct {
	hosts, zones    list
	name            string
	backup          string
	backupKeys      list
	unencrypted     bool
	standby         string
	standbyKeyFiles []string
	dnsName         string
	engine          string
	replace         string
	pair            string
	unpair          bool
	separateRoles   bool
	convert         string
}

// list is a flag that can be repeated. Commas or white space separate its elements, so that they
// can come from a file.
type list []string

func (l *list) Set(text string) error {
	isSeparator := func(r rune) bool { return r == ',' || r == '\ufeff' || unicode.IsSpace(r) }
	*l = append(*l, strings.FieldsFunc(text, isSeparator)...)
	return nil
}

func (l *list) String() string { return strings.Join(*l, ",") }
func (*list) Type() string     { return "list" }

// parseHosts returns the hosts with the settings that the flags give them.
func (o options) parseHosts() (hosts []host, err error) {
	engine := strings.ToLower(o.engine)
	switch {
	case len(o.hosts) > maxHosts:
		return nil, usage("--hosts has %d hosts, and one run takes up to %d", len(o.hosts), maxHosts)
	case len(o.zones) > 0 && len(o.zones) != len(o.hosts):
		return nil, usage("--hosts names %d and --zones %d: give one zone for each host, in the same order",
			len(o.hosts), len(o.zones))
	case engine != "" && !isEngine(engine):
		return nil, usage("--engine %q is not pebble or badger", o.engine)
	case engine != "" && len(o.hosts) == 0:
		return nil, usage("--engine applies only to new hosts: name them in --hosts")
	case o.separateRoles && len(o.hosts) == 0:
		return nil, usage("--separate-roles applies only to new hosts: name them in --hosts, or an existing one in --convert")
	}

	for i, name := range o.hosts {
		h := host{Name: strings.ToLower(name), Engine: engine, SeparateRoles: o.separateRoles}
		if err := checkHostName(h.Name); err != nil {
			return nil, err
		}
		if slices.ContainsFunc(hosts, named(h.Name)) {
			return nil, usage("--hosts names %s twice: each host must be a machine of its own", h.Name)
		}

		if len(o.zones) > 0 {
			h.Zone = o.zones[i]
			if !validZone.MatchString(h.Zone) {
				return nil, usage("%q cannot name a zone: use up to 63 letters, digits and hyphens, as in eu-west-1a", h.Zone)
			}
		}
		hosts = append(hosts, h)
	}
	return hosts, nil
}

// clusterName returns the name that --name gives a new cluster, or else one made of its directory's.
func clusterName(given, dir string) (string, error) {
	if given != "" {
		if err := clusterconfig.ClusterName.Check(given); err != nil {
			return "", usage("--name %.80q is %v", given, err)
		}
		return given, nil
	}

	words := strings.FieldsFunc(filepath.Base(dir), func(r rune) bool { return !clusterconfig.IsNameRune(r) })
	name := strings.Join(words, "-")
	return strings.ToValidUTF8(name[:min(len(name), clusterconfig.MaxNameBytes)], ""), nil
}

func isEngine(name string) bool { return name == "pebble" || name == "badger" }

func named(name string) func(host) bool { return func(h host) bool { return h.Name == name } }

func checkHostName(name string) error {
	ip := net.ParseIP(strings.Trim(name, "[]"))
	switch {
	case ip != nil && !ip.IsGlobalUnicast() && !ip.IsLoopback() && !ip.IsLinkLocalUnicast():
		return usage("host %s is not the address of one machine: give the address at which the others reach it", name)
	case ip != nil && strings.Contains(name, ":"):
		return usage("host %s is an IPv6 address, which cannot name a folder everywhere: give its DNS name", name)
	case name == "localhost":
		return usage("host localhost is every machine's name: to rehearse on this one, give 127.0.0.1,127.0.0.2,127.0.0.3")
	case name == adminFolder:
		return usage("host %s has the name of the administrator's folder: give its full name or its address", name)
	case name == "authority.key":
		return usage("host %s has the name of the authority's file: give its address", name)
	case !validHost.MatchString(name) || len(name) > 253 || ip == nil && numeric.MatchString(name):
		return usage("host %.80q is not a DNS name or an IP address: give it without a user, scheme or port", name)
	}
	return nil
}

// closedDirs are those that the service of a job cannot use, or that do not outlast it.
var closedDirs = []string{
	"/boot", "/dev", "/etc", "/home", "/root", "/tmp", "/usr", "/var/tmp",
	"/var/lib/flotilla/scheduler", "/var/lib/flotilla/store",
}

// parseURL returns the S3 URL or the absolute directory that the job's flag names.
func (j job) parseURL(text string, rehearsal bool) (string, error) {
	if err := backup.CheckURL(text); err != nil {
		return "", err
	}
	if u, err := url.Parse(text); err == nil && u.Scheme == "file" {
		text = u.Path
	}

	switch {
	case strings.ContainsFunc(text, unicode.IsControl):
		return "", usage("--%s contains a control character, such as the end of a line", j.name)
	case isS3(text):
		return text, nil
	case rehearsal:
		return filepath.Abs(text)
	case !path.IsAbs(text):
		return "", usage("--%s %s is a relative path: give the directory's full path on the host, or s3://bucket/prefix", j.name, text)
	}

	for _, dir := range closedDirs {
		if strings.HasPrefix(path.Clean(text)+"/", dir+"/") {
			return "", usage("the %s's service cannot keep files in %s: choose a mounted directory such as /mnt/backups", j.title, dir)
		}
	}
	return text, nil
}

func isS3(address string) bool { return strings.HasPrefix(strings.ToLower(address), "s3://") }
