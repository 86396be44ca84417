package inspector

import (
	"time"

	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/internal/finding"
)

// gatewaySecurity is what a gateway reports of its release and its certificates.
type gatewaySecurity struct {
	certificate, authority int64 // when they expire, in Unix seconds; 0 unless that is soon
}

func securityOf(r *schedulerpb.ReportLinksRequest) gatewaySecurity {
	return gatewaySecurity{r.CertificateExpiry, r.AuthorityExpiry}
}

// addCertificates adds those of users and gateways that expire soon. A silent gateway counts too,
// because its certificate may be the cause.
func (in *Inspector) addCertificates(s *finding.State) {
	add := func(kind, id string, unix int64) {
		if unix != 0 {
			s.Expiring = append(s.Expiring, finding.Expiring{Of: admin.Subject{Kind: kind, ID: id}, At: time.Unix(unix, 0)})
		}
	}

	now := in.o.Env.Now()
	if in.o.ExpiringUsers != nil {
		for user, at := range in.o.ExpiringUsers(now) {
			add(admin.SubjectUser, user, at.Unix())
		}
	}

	in.gateways.mu.Lock()
	defer in.gateways.mu.Unlock()
	in.gateways.forgetOld(now)
	for address, report := range in.gateways.byAddress {
		add(admin.SubjectGateway, address, report.security.certificate)
		add(admin.SubjectCluster, "", report.security.authority)
	}
}
