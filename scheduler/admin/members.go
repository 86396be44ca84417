package admin

// Member is one scheduler process.
type Member struct {
	Name          string   `json:"name"`
	MemberID      uint64   `json:"member_id"`
	PeerURLs      []string `json:"peer_urls"`
	ClientURLs    []string `json:"client_urls"`
	BinaryVersion string   `json:"binary_version"`
}

// Members lists the schedulers of a cluster.
type Members struct {
	Header struct {
		ClusterID     uint64 `json:"cluster_id"`
		ClusterIDText uint64 `json:"cluster_id_text,string"` // for programs that round the number
	} `json:"header"`
	Members    []*Member `json:"members"`
	Leader     *Member   `json:"leader"`
	EtcdLeader *Member   `json:"etcd_leader"`
}

// MemberHealth is an entry of PD's health route. Health is true only for the leader.
type MemberHealth struct {
	Name       string   `json:"name"`
	MemberID   uint64   `json:"member_id"`
	ClientURLs []string `json:"client_urls"`
	Health     bool     `json:"health"`
}
