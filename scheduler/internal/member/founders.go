package member

import (
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/pkg/errors"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"
)

// founders is what the other members of initial-cluster have responded in one round. A round forgets
// the earlier ones, because a member that waited then may have recovered a cluster since.
type founders struct {
	joinURLs  []string // the client URLs of a cluster in which this member has no vote
	remembers string   // a member in whose cluster this one has run
	expected  bool     // a cluster has begun, and awaits this member's first start

	missing []string // the members that have not confirmed that this one is new
	err     error    // why the last of them has not
	differs bool     // one of them waits with another intent
}

var errOtherIntent = errors.New("it joins or recovers a cluster, or has another section new-cluster")

// otherFounders returns the peer URLs of the other members of initial-cluster by name.
func (c *Config) otherFounders() map[string]string {
	others := make(map[string]string)
	for entry := range strings.SplitSeq(c.InitialCluster, ",") {
		if name, url, ok := strings.Cut(entry, "="); ok && name != c.Name {
			others[name] = url
		}
	}
	return others
}

func (m *Member) askFounders(others map[string]string, intent string) (f founders) {
	for _, name := range slices.Sorted(maps.Keys(others)) {
		members, err := m.membersAt(others[name], intent)
		if err == nil && len(members) > 0 {
			err = f.noteCluster(name, members, m.config.Name)
		}
		if err != nil {
			f.missing, f.err = append(f.missing, name), errors.WithMessagef(err, "member %s", name)
			f.differs = f.differs || errors.Is(err, errOtherIntent)
		}
	}
	return f
}

// noteCluster records the place of self among the members that a founder lists.
func (f *founders) noteCluster(founder string, members []membership.Member, self string) error {
	var urls []string
	for _, x := range members {
		switch {
		case x.IsLearner:
		case x.Name != self:
			urls = append(urls, x.ClientURLs...)
		case len(x.ClientURLs) == 0:
			f.expected = true
			return nil
		default:
			f.remembers = founder
			return nil
		}
	}
	if len(urls) == 0 {
		return errors.New("its initial-cluster lacks this member")
	}

	f.joinURLs = append(f.joinURLs, urls...)
	return nil
}

// membersAt returns the members that a peer URL lists, or none if it waits with the same intent.
func (m *Member) membersAt(url, intent string) (members []membership.Member, err error) {
	ctx, cancel := context.WithTimeout(m.ctx, ProbeTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimSuffix(url, "/")+"/members", nil)
	if err != nil {
		return nil, err
	}
	req.Close = true // the port changes hands
	resp, err := m.peerClient.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }() // it has been read

	switch theirs := resp.Header.Get(waitingHeader); {
	case theirs == intent:
		return nil, nil
	case theirs != "":
		return nil, errOtherIntent
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, 1<<20)).Decode(&members); err != nil || len(members) == 0 {
		return nil, errors.Errorf("%s lists no members (%s): is it a peer port?", url, resp.Status)
	}
	return members, nil
}
