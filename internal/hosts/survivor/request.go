package survivor

import "time"

// Route is on a scheduler's peer port. GET returns a State, and POST takes a Request.
const Route = "/flotilla/survivor"

// State is what a scheduler knows without a majority.
type State struct {
	Cluster   uint64    `json:"cluster,string"` // 0 if the scheduler has no data
	LastWrite time.Time `json:"last_write"`     // of its database, within seconds
	Others    []Member  `json:"others"`         // without data, those of its configuration
	Stores    []Store   `json:"stores"`
}

// Member is another scheduler.
type Member struct {
	Name  string   `json:"name"`
	Addrs []string `json:"addrs"` // as host:port
}

// Store is a store that the scheduler's database lists.
type Store struct {
	ID      uint64 `json:"id"`
	Addr    string `json:"addr"`
	Removed bool   `json:"removed"`

	LastHeartbeat time.Time `json:"last_heartbeat,omitzero"` // is saved only every five minutes while the store runs
}

// Request tells a scheduler to continue a cluster alone.
type Request struct {
	Cluster uint64   `json:"cluster,string"`
	Lost    []string `json:"lost"` // the names of all other members
}

// Request returns the request that declares all other members lost.
func (s *State) Request(cluster uint64) Request {
	r := Request{Cluster: cluster, Lost: []string{}}
	for _, m := range s.Others {
		r.Lost = append(r.Lost, m.Name)
	}
	return r
}

// Restart ends a scheduler that has accepted a request.
type Restart struct{ Request Request }

func (*Restart) Error() string {
	return "the scheduler was asked to continue without the other members, which only flotilla scheduler can do"
}
