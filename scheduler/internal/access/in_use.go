package access

import (
	"fmt"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/certinfo"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/authority"
)

// SerialOf returns the serial number of the certificate in a process's files, or "" without TLS.
func SerialOf(t *security.TLS) string {
	own, err := security.ReadCertificates(t.CertPath)
	if err != nil {
		return ""
	}
	return own[0].SerialNumber.Text(16)
}

// noteStore remembers the certificate with which a store of the cluster asks for the catalog.
func (p *Port) noteStore(who keyspace.Caller, method string, req any) {
	poll, is := req.(*pdpb.GetClusterConfigRequest)
	if !is || method != schedulerpb.Scheduler_SyncCatalog_FullMethodName {
		return
	}
	if c, id := p.Cluster(), extpb.GetClusterConfigRequest(poll).StoreID(); c != nil {
		if _, err := c.Store(id); err == nil {
			p.storeCallers.Store(id, who)
		}
	}
}

// certificatesInUse returns the names of the processes that may have connections with each serial
// number. A connection keeps its certificate when the files are renewed.
func (p *Port) certificatesInUse(members []member) map[string][]string {
	names := make(map[string][]string)
	for _, m := range members {
		names[m.FirstSerial] = append(names[m.FirstSerial], m.name)
	}
	if c := p.Cluster(); c != nil {
		for _, s := range c.Stores() {
			if noted, found := p.storeCallers.Load(s.Meta.Id); found && !s.Removed() {
				serial := noted.(keyspace.Caller).Serial
				names[serial] = append(names[serial], fmt.Sprint("store ", s.Meta.Id))
			}
		}
	}
	return names
}

// IsServer reports whether servers have a name in their certificates. The lists of names may be
// empty, so it also looks at the certificates in use.
func (p *Port) IsServer(name string) bool {
	found := caller.IsServer(p.Guard.TLS, name) || authority.Role(name).Serves()
	if own, err := security.ReadCertificates(p.Guard.TLS.CertPath); err == nil {
		found = found || certinfo.Of(own[0]).Holder == name
	}
	for _, who := range p.storeCallers.Range {
		found = found || who.(keyspace.Caller).Certificate.Holder == name
	}
	return found
}
