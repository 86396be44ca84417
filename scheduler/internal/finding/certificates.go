package finding

import (
	"cmp"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

// maxExpiringUsers limits the users with a finding of their own. All certificates are usually
// renewed together, and so expire together.
const maxExpiringUsers = 10

// Expiring is a certificate that expires soon. The subject of the authority's is the cluster.
type Expiring struct {
	Of admin.Subject
	At time.Time
}

// certificates observes those that expire soon. All processes share the authority, which is
// therefore one finding.
func (o *observer) certificates() {
	const renew = "flotilla cert renew"

	counts := make(map[string]int)
	for _, e := range o.expiring() {
		counts[e.Of.Kind]++
		switch n := counts[e.Of.Kind]; {
		case e.Of == theCluster:
			if n == 1 {
				o.add(certificate, e.Of, "flotilla cert rotate",
					"the certificate of the cluster's authority %s, so replace the authority", o.expiry(e.At))
			}
		case e.Of.Kind != admin.SubjectUser:
			o.add(certificate, e.Of, renew,
				"the certificate of %s %s %s, so renew it and replace the files", e.Of.Kind, e.Of.ID, o.expiry(e.At))
		case n <= maxExpiringUsers:
			o.add(certificate, e.Of, renew,
				"a certificate of user %q %s, so renew it, replace the files, and restart programs that stay connected",
				e.Of.ID, o.expiry(e.At))
		}
	}

	if more := counts[admin.SubjectUser] - maxExpiringUsers; more > 0 {
		found := o.add(certificate, theCluster, "flotilla access show",
			"the certificates of %s expire soon, so renew them too", count(more, "more user", "more users"))
		found.detail = "users"
	}
}

// expiring returns all certificates that expire soon, beginning with the first to do so.
func (o *observer) expiring() []Expiring {
	all := slices.Clone(o.Expiring)
	for _, p := range o.processes() {
		all = append(all, Expiring{p.Subject, p.Certificate}, Expiring{theCluster, p.Authority})
	}

	all = slices.DeleteFunc(all, func(e Expiring) bool { return e.At.IsZero() })
	slices.SortFunc(all, func(a, b Expiring) int { return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Of.ID, b.Of.ID)) })
	return all
}

func (o *observer) expiry(at time.Time) string {
	if left := at.Sub(o.View.Now); left > 0 {
		return "expires in " + span(left)
	}
	return "has expired"
}
