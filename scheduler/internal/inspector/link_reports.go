package inspector

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
	"github.com/flotillakv/flotilla/internal/rpc/linkcheck"
	"github.com/flotillakv/flotilla/internal/usage"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/internal/finding"
	"github.com/flotillakv/flotilla/scheduler/internal/inventory"
)

// maxLinkReports is the number of reports from which on those of further gateways are dropped. The
// other senders are limited by the size of the cluster.
const maxLinkReports = 1024

// gatewayAddress admits nothing that could change the meaning of a finding, or control a terminal.
var gatewayAddress = regexp.MustCompile(`^[\w.:%\[\]-]{0,255}:\d{1,5}$`)

// linkReports holds the newest report of each process that has broken links.
type linkReports struct {
	mu       sync.Mutex
	bySender map[admin.Subject]linkReport
}

type linkReport struct {
	links   []finding.Link
	expires time.Time
}

// ReportLinks replaces the broken links of one process, or returns why the report is invalid. It
// ignores links to unknown processes, which may have just been removed.
func (in *Inspector) ReportLinks(r *schedulerpb.ReportLinksRequest) error {
	if max(len(r.Stores), len(r.ClientPorts), len(r.PeerPorts)) > linkcheck.MaxTargets {
		return fmt.Errorf("a list of broken links may have at most %d entries", linkcheck.MaxTargets)
	}
	if err := cmp.Or(checkEtcdEndpoints(r.Etcd), checkClusterPorts(r.ClusterPorts)); err != nil {
		return err
	}
	from, err := in.senderOf(r)
	if err != nil {
		return err
	}

	var links []finding.Link
	add := func(ids []uint64, find func(uint64) (admin.Subject, error), peerPort bool) {
		for _, id := range ids {
			if to, err := find(id); err == nil && to != from {
				links = append(links, finding.Link{From: from, To: to, PeerPort: peerPort})
			}
		}
	}
	add(r.Stores, in.findStore, false)
	add(r.ClientPorts, in.findScheduler, false)
	add(r.PeerPorts, in.findScheduler, true)

	in.noteInInventory(r)
	in.reported.put(in.o.Env.Now(), from, links)
	if from.Kind == admin.SubjectGateway {
		in.gateways.put(from.ID, gatewayReport{
			received: in.o.Env.Now(), broken: links, etcd: r.Etcd, etcdFormat: r.EtcdFormat,
			clusterPorts: r.ClusterPorts, portOffset: int(r.EtcdPortOffset), security: securityOf(r),
			stopped: withEndpoints(r, r.StoppedKeyspaces), undoing: withEndpoints(r, r.UndoingKeyspaces),
			reached: reachedLimitsOf(r), users: usage.Decode(r.Usage), stopping: r.Stopping,
		})
	}
	return nil
}

func (in *Inspector) noteInInventory(r *schedulerpb.ReportLinksRequest) {
	if in.o.Inventory == nil || r.FromGateway == "" {
		return
	}

	addr := r.MetricsAddr
	if !gatewayAddress.MatchString(addr) { // an earlier release sends none
		addr = r.FromGateway
	}
	in.o.Inventory.NoteGateway(r.FromGateway, inventory.GatewayReport{
		Addr: addr, Config: clusterconfig.Decode(r.Config), AnnouncesStop: len(r.Usage) > 0, Stopping: r.Stopping,
	})
}

func (in *Inspector) senderOf(r *schedulerpb.ReportLinksRequest) (admin.Subject, error) {
	switch store, scheduler, gateway := r.FromStore != 0, r.FromScheduler != 0, r.FromGateway != ""; {
	case store && !scheduler && !gateway:
		return in.findStore(r.FromStore)
	case scheduler && !store && !gateway:
		return in.findScheduler(r.FromScheduler)
	case store || scheduler || !gateway:
		return admin.Subject{}, errors.New("a report of links must name exactly one sender")
	case !gatewayAddress.MatchString(r.FromGateway):
		return admin.Subject{}, fmt.Errorf("the gateway's address %.100q is not host:port", r.FromGateway)
	}
	return admin.Subject{Kind: admin.SubjectGateway, ID: r.FromGateway}, nil
}

func (in *Inspector) findStore(id uint64) (admin.Subject, error) {
	_, err := in.o.Cluster.Store(id)
	return admin.Subject{Kind: admin.SubjectStore, ID: strconv.FormatUint(id, 10)}, err
}

func (in *Inspector) findScheduler(id uint64) (admin.Subject, error) {
	for _, x := range in.o.Members() {
		if x.ID == id {
			return admin.Subject{Kind: admin.SubjectScheduler, ID: x.Name}, nil
		}
	}
	return admin.Subject{}, fmt.Errorf("member %d: not found", id)
}

func (l *linkReports) put(now time.Time, from admin.Subject, links []finding.Link) {
	l.mu.Lock()
	defer l.mu.Unlock()

	delete(l.bySender, from)
	if len(links) == 0 || from.Kind == admin.SubjectGateway && len(l.bySender) >= maxLinkReports {
		return
	}
	if l.bySender == nil {
		l.bySender = make(map[admin.Subject]linkReport)
	}
	l.bySender[from] = linkReport{links: links, expires: now.Add(linkcheck.Lifetime)}
}

// links drops the reports that have expired, and returns the links of the others, sorted by sender.
func (l *linkReports) links(now time.Time) (links []finding.Link) {
	l.mu.Lock()
	defer l.mu.Unlock()

	maps.DeleteFunc(l.bySender, func(_ admin.Subject, r linkReport) bool { return now.After(r.expires) })
	for _, r := range l.bySender {
		links = append(links, r.links...)
	}
	slices.SortStableFunc(links, func(a, b finding.Link) int {
		return cmp.Or(cmp.Compare(a.From.Kind, b.From.Kind), cmp.Compare(a.From.ID, b.From.ID))
	})
	return links
}
