package admin

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
)

// Member is one scheduler process.
type Member struct {
	Name          string   `json:"name"`
	MemberID      uint64   `json:"member_id"`
	PeerURLs      []string `json:"peer_urls"`
	ClientURLs    []string `json:"client_urls"`
	BinaryVersion string   `json:"binary_version"`

	LeaderPriority int32 `json:"leader_priority"`
	Learner        bool  `json:"is_learner,omitempty"` // it is joining, and has no vote yet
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

// MemberHealth is an entry of PD's health route. A member is healthy if it answers and knows the leader.
type MemberHealth struct {
	Name       string   `json:"name"`
	MemberID   uint64   `json:"member_id"`
	ClientURLs []string `json:"client_urls"`
	Health     bool     `json:"health"`
	Release    string   `json:"release,omitempty"` // of Flotilla; empty if the member is down or reports none

	// Zone is empty if the member has none, or is down.
	Zone string `json:"zone,omitempty"`
}

// PriorityRequest sets a member's priority. The healthy member with the highest one leads.
type PriorityRequest struct {
	Priority *int32 `json:"leader-priority"`
}

// JoinRequest is sent by a scheduler that wants to become a member.
type JoinRequest struct {
	Name    string `json:"name"`
	PeerURL string `json:"peer_url"`
	Format  int    `json:"format"` // the newest format of a data directory that it knows
}

// Joined is the response to a JoinRequest.
type Joined struct {
	InitialCluster string `json:"initial_cluster"` // all members, as name=peer-url,...
	Format         int    `json:"format"`          // of the leader's data directory
}

// Members lists the members.
func (c *Client) Members(ctx context.Context) (*Members, json.RawMessage, error) {
	return call[Members](ctx, c, http.MethodGet, "members", nil)
}

// MemberHealth lists the health of the members, as the called one sees it.
func (c *Client) MemberHealth(ctx context.Context) (list []MemberHealth, err error) {
	_, err = c.Do(ctx, http.MethodGet, prefix+"health", nil, &list)
	return list, err
}

// Join adds the calling scheduler as a member without a vote.
func (c *Client) Join(ctx context.Context, req JoinRequest) (*Joined, error) {
	joined, _, err := call[Joined](ctx, c, http.MethodPost, "flotilla/members", req)
	return joined, err
}

// RemoveMember removes a member permanently.
func (c *Client) RemoveMember(ctx context.Context, name string) (json.RawMessage, error) {
	return c.Do(ctx, http.MethodDelete, prefix+"members/name/"+url.PathEscape(name), nil, nil)
}

// RemoveMemberByID is like RemoveMember.
func (c *Client) RemoveMemberByID(ctx context.Context, id uint64) (json.RawMessage, error) {
	return c.Do(ctx, http.MethodDelete, prefix+"members/id/"+strconv.FormatUint(id, 10), nil, nil)
}

// TransferLeader returns when the named member leads. An empty name means any other member.
func (c *Client) TransferLeader(ctx context.Context, name string) (json.RawMessage, error) {
	route := "leader/resign"
	if name != "" {
		route = "leader/transfer/" + url.PathEscape(name)
	}
	return c.Do(ctx, http.MethodPost, prefix+route, nil, nil)
}

// SetPriority sets a member's priority as a leader.
func (c *Client) SetPriority(ctx context.Context, name string, priority int32) (json.RawMessage, error) {
	return c.Do(ctx, http.MethodPost, prefix+"members/name/"+url.PathEscape(name), PriorityRequest{&priority}, nil)
}
