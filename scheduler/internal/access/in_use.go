package access

import (
	"fmt"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/extpb"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/schedulerpb"
	"github.com/flotillakv/flotilla/security"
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
			p.storeSerials.Store(id, who.Serial)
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
			if noted, found := p.storeSerials.Load(s.Meta.Id); found && !s.Removed() {
				serial := noted.(string)
				names[serial] = append(names[serial], fmt.Sprint("store ", s.Meta.Id))
			}
		}
	}
	return names
}
