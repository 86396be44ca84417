package links

import "github.com/flotillakv/flotilla/tests/process"

// A party is a process, by the part that it has when the cut begins.
type party int

const (
	store party = iota
	secondStore
	thirdStore
	leader // of the schedulers
	follower
	secondFollower
	gateway
)

// A path stands for the connections that one process opens to another.
type path struct{ from, to party }

func toSchedulers(from party) []path {
	return []path{{from, leader}, {from, follower}, {from, secondFollower}}
}

type cut struct {
	name  string
	paths []path

	// port selects one port of a scheduler. If it is nil, all ports are cut.
	port func(to *process.Member, from *process.Role) *process.Link

	// unhealthy means that status must not call the cluster healthy once it names the cause.
	unhealthy bool

	// unnamed is the reason why status need not name the paths. It may still do so.
	unnamed string

	// storeUnheard means that the store cannot report its links. Status need name only the first
	// path, of which the other stores know, and may report the store as down instead.
	storeUnheard bool

	// storeSuspected means that the leader's probes fail just as if the store had died. Only the
	// heartbeat that the leader then requests shows the difference, and waiting for it would delay
	// the report of every real death. So status may report the store as down, for suspicionLimit.
	storeSuspected bool
}

var (
	clientPort = (*process.Member).ClientLink
	peerPort   = (*process.Member).PeerLink
)

var cuts = []cut{
	{name: "store-to-store", unhealthy: true, paths: []path{{store, secondStore}}},
	{name: "between-stores", unhealthy: true, paths: []path{{store, secondStore}, {secondStore, store}}},
	{name: "isolated-store", unhealthy: true, paths: []path{{store, secondStore}, {secondStore, store}, {store, thirdStore}, {thirdStore, store}}},

	{name: "store-to-leader", paths: []path{{store, leader}}},
	{name: "store-to-follower", paths: []path{{store, follower}}},
	{name: "store-to-schedulers", unhealthy: true, paths: toSchedulers(store), storeUnheard: true},
	{name: "leader-to-store", paths: []path{{leader, store}}, storeSuspected: true},
	{name: "follower-to-store", paths: []path{{follower, store}}, unnamed: "only the leading scheduler calls stores"},

	{name: "leader-to-follower-client", paths: []path{{leader, follower}}, port: clientPort},
	{name: "leader-to-follower-peer", unhealthy: true, paths: []path{{leader, follower}}, port: peerPort},
	{name: "follower-to-leader-client", paths: []path{{follower, leader}}, port: clientPort},
	{name: "follower-to-leader-peer", unhealthy: true, paths: []path{{follower, leader}}, port: peerPort},
	{name: "follower-to-follower-client", paths: []path{{follower, secondFollower}}, port: clientPort},
	{name: "follower-to-follower-peer", unhealthy: true, paths: []path{{follower, secondFollower}}, port: peerPort},

	{name: "gateway-to-store", paths: []path{{gateway, store}}},
	{name: "gateway-to-leader", paths: []path{{gateway, leader}}},
	{name: "gateway-to-follower", paths: []path{{gateway, follower}}},
	{name: "gateway-to-schedulers", paths: toSchedulers(gateway), unnamed: "the gateway has no scheduler to report to"},
}

// A method is a way in which a link fails.
type method struct {
	name  string
	apply func(*process.Link)
}

var methods = []method{{"refuse", (*process.Link).Break}, {"drop", (*process.Link).Hold}}

// links returns the links that a cut affects.
func (c *cluster) links(cut cut) (links []*process.Link) {
	for _, p := range cut.paths {
		from, to := c.parties[p.from], c.parties[p.to]
		if cut.port != nil {
			links = append(links, cut.port(to.member, from.role))
		} else {
			links = append(links, to.role.LinksFrom(from.role)...)
		}
	}
	return links
}

// causes returns the words in which status names each path of a cut.
func (c *cluster) causes(cut cut) (causes []string) {
	for _, p := range cut.paths {
		causes = append(causes, c.parties[p.from].name+" cannot reach "+c.parties[p.to].name)
	}
	return causes
}
