package finding

import (
	"slices"
	"time"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

// Expiring is a certificate that expires soon. The subject of the authority's is the cluster.
type Expiring struct {
	Of admin.Subject
	At time.Time
}

// certificates observes those that expire soon. All processes share the authority, which is
// therefore one finding.
func (o *observer) certificates() {
	const renew = "flotilla cert renew"

	var authority time.Time
	for _, e := range o.expiring() {
		switch e.Of.Kind {
		case admin.SubjectCluster:
			if authority.IsZero() || e.At.Before(authority) {
				authority = e.At
			}
		case admin.SubjectUser:
			o.add(certificate, e.Of, renew,
				"a certificate of user %q %s, so renew it, replace the files, and restart programs that stay connected",
				e.Of.ID, o.expiry(e.At))
		default:
			o.add(certificate, e.Of, renew,
				"the certificate of %s %s %s, so renew it and replace the files", e.Of.Kind, e.Of.ID, o.expiry(e.At))
		}
	}

	if !authority.IsZero() {
		o.add(certificate, theCluster, "flotilla cert rotate",
			"the certificate of the cluster's authority %s, so replace the authority", o.expiry(authority))
	}
}

// expiring returns all certificates that expire soon.
func (o *observer) expiring() []Expiring {
	all := slices.Clone(o.Expiring)
	for _, p := range o.processes() {
		all = append(all, Expiring{p.Subject, p.Certificate}, Expiring{theCluster, p.Authority})
	}
	return slices.DeleteFunc(all, func(e Expiring) bool { return e.At.IsZero() })
}

func (o *observer) expiry(at time.Time) string {
	if left := at.Sub(o.clusterTime()); left > 0 {
		return "expires in " + span(left)
	}
	return "has expired"
}
