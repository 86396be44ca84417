package setup

import (
	"fmt"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/internal/atomicfile"
	"github.com/flotillakv/flotilla/internal/textfile"
	"github.com/flotillakv/flotilla/security/authority"
)

// job is a service that one host of a cluster runs for a URL of backups.
type job struct {
	name  string // also names the job's flag, its user and its client folder
	title string // what messages call the job
	file  string // the job's settings in the host's folder
	role  authority.Role
	runs  func(*host) *bool
}

var (
	backupJob  = job{backupUser, "backup", backupFile, authority.Client, func(h *host) *bool { return &h.Backup }}
	standbyJob = job{standbyUser, "follower", standbyFile, authority.Admin, func(h *host) *bool { return &h.Standby }}

	urlLine = regexp.MustCompile(`(?m)^(?:BACKUP|STANDBY)_URL=(.*?)[ \t\r]*$`)
)

// hostAmong returns the name of the first host that runs the job, if any.
func (j job) hostAmong(hosts []host) string {
	for _, h := range hosts {
		if *j.runs(&h) {
			return h.Name
		}
	}
	return ""
}

// placement is what one run does with a job.
type placement struct {
	job
	host string // the host that gets the job; empty if the run neither adds nor moves the job
	url  string // empty if the job moves
	from string // the former host whose job moves
}

// placeJobs chooses the hosts of the jobs that the run adds or moves.
func (ch *change) placeJobs(o options) (err error) {
	if ch.backup, err = ch.place(backupJob, o.backup); err != nil {
		return err
	}
	if ch.standby, err = ch.place(standbyJob, o.standby); err != nil {
		return err
	}

	switch {
	case len(o.backupKeys) > 0 && backupJob.hostAmong(ch.hosts) == "":
		return usage("--backup-key needs a backup: add --backup")
	case o.unencrypted && backupJob.hostAmong(ch.hosts) == "":
		return usage("--unencrypted needs a backup: add --backup")
	case len(o.standbyKeyFiles) > 0 && standbyJob.hostAmong(ch.hosts) == "":
		return usage("--standby-key needs a standby: add --standby")
	case o.standby != "" && ch.isClient(standbyUser):
		return notMet("%s belongs to a user with the name that the standby's follower needs: "+
			"give that user another name, and move the folder away", ch.path(standbyUser))
	case o.backup == "" && o.standby == "":
		return nil
	}

	own, source := ch.urlOf(ch.backup), ch.urlOf(ch.standby)
	if own != "" && source != "" && canonicalURL(own) == canonicalURL(source) {
		return usage("--standby and --backup would have the same URL: give --standby the URL of the other cluster's backups, " +
			"and --backup one for this cluster alone")
	}
	return nil
}

func (ch *change) place(j job, url string) (p placement, err error) {
	p.job = j
	switch present, former := j.hostAmong(ch.hosts), j.hostAmong(ch.models); {
	case present != "" && url != "":
		return p, notMet("the cluster has a %s already: its URL is in %s", j.title, ch.path(present, j.file))
	case present != "" || former == "" && url == "":
		return p, nil
	case url == "":
		p.from = former
	}

	h := &ch.hosts[0]
	if len(ch.added) > 0 {
		*j.runs(&ch.added[0]) = true
		h = &ch.hosts[slices.IndexFunc(ch.hosts, named(ch.added[0].Name))]
	}
	*j.runs(h), p.host = true, h.Name
	if ch.has(h.Name, j.name) {
		return p, notMet("%s exists, and is not overwritten: move it away", ch.path(h.Name, j.name))
	}

	if url != "" {
		p.url, err = j.parseURL(url, h.isLoopback())
	}
	return p, err
}

// isClient reports whether a folder at the top of the directory has a certificate.
func (c cluster) isClient(name string) bool {
	_, err := c.authority().Certificate(name)
	return err == nil
}

// urlOf returns the URL that a job has after the run. It is empty if there is no such job, or if the
// user has edited the job's settings beyond recognition.
func (ch *change) urlOf(p placement) string {
	if p.url != "" {
		return p.url
	}
	if line := urlLine.FindSubmatch(ch.settingsOf(p)); line != nil {
		return envText(string(line[1]))
	}
	return ""
}

// settingsOf returns the file of settings that a job has before the run, or nil if it cannot be read.
func (ch *change) settingsOf(p placement) []byte {
	name := p.from
	if name == "" {
		name = p.hostAmong(ch.hosts)
	}
	text, err := os.ReadFile(ch.path(name, p.file))
	if err == nil {
		text, _, err = textfile.Decode(text)
	}
	if name == "" || err != nil {
		return nil
	}
	return text
}

// canonicalURL returns the same text for the usual spellings of one location.
func canonicalURL(text string) string {
	u, err := url.Parse(text)
	switch {
	case err == nil && u.Scheme == "file":
		return path.Clean(u.Path)
	case err == nil && isS3(text):
		return fmt.Sprintf("s3://%s?%s", path.Join(u.Host, u.Path), strings.TrimSuffix(u.Query().Get("endpoint"), "/"))
	}
	return path.Clean(text)
}

// addJob writes a job's client folder and settings. A job that moves keeps what the user has added.
func (w *writer) addJob(p placement) (err error) {
	var text []byte
	if p.url == "" {
		text, err = os.ReadFile(w.path(p.from, p.file))
	} else {
		text, err = render(p.file, p.url)
	}
	if err != nil {
		return err
	}

	if err := w.addUser(path.Join(p.host, p.name), p.role, ""); err != nil {
		return err
	}
	file := w.path(p.host, p.file)
	w.created = append(w.created, w.path(p.host, p.name), file)
	return atomicfile.Write(file, text, 0o600) // users add credentials
}

// markMoved keeps the next move from taking the former host's settings, which may by then lack the
// encryption key.
func (w *writer) markMoved(p placement) error {
	if p.from == "" || p.from == w.retired.Name {
		return nil
	}
	return os.Rename(w.path(p.from, p.file), w.path(p.from, p.file+".moved"))
}
