package member

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/server/v3/etcdserver/api/membership"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/security"
)

// seatsOf reads a letter for each member, from id 1: up, down, or a learner.
func seatsOf(states string, priorities ...int32) (seats []Seat) {
	for i, state := range states {
		seats = append(seats, Seat{ID: uint64(i + 1), Healthy: state != 'd', Learner: state == 'l'})
		if i < len(priorities) {
			seats[i].Priority = priorities[i]
		}
	}
	return seats
}

func TestRemovalKeepsAMajority(t *testing.T) {
	for states, allowed := range map[string]bool{ // the first member leaves
		"u": false, "ul": false, "lu": true, "uu": true, "duu": true, "uud": false, "uudl": false, "uuud": true, "uuudd": false, "duuud": true,
	} {
		require.Equal(t, allowed, checkRemoval(seatsOf(states), 1) == nil, states)
	}
}

func TestSuccessorIsTheBestHealthyVoter(t *testing.T) {
	seats := seatsOf("uudlu", 9, -2, 8, 7, -1)
	next, err := successor(seats, 1, 0)
	require.NoError(t, err)
	require.EqualValues(t, 5, next.ID)
	for _, wanted := range []uint64{3, 4, 6} {
		_, err = successor(seats, 1, wanted)
		require.Error(t, err, wanted)
	}
}

func TestPreferredMemberDoesNotFlap(t *testing.T) {
	p, now := preference{wait: 3 * time.Second, yielded: make(map[uint64]yield)}, time.Unix(1000, 0)
	// yields returns after how many rounds of a second member 1 yields to member 2, or 0.
	yields := func(rounds int, seats []Seat) int {
		for round := 1; round <= rounds; round++ {
			now = now.Add(time.Second)
			if id := p.next(now, seats, 1); id != 0 {
				require.EqualValues(t, 2, id)
				return round
			}
		}
		return 0
	}
	up, down := seatsOf("uuul", 0, 2, 1, 3), seatsOf("udd", 0, 2, 1)
	for range 5 {
		require.Zero(t, yields(3, up))
		require.Zero(t, yields(1, down))
	}
	require.Equal(t, 4, yields(100, up))
	up = seatsOf("uu", 0, 2)
	require.Equal(t, 7, yields(100, up), "it has lost the leadership again")
	require.Equal(t, 13, yields(100, up))
	require.Zero(t, yields(1200, seatsOf("uu", 2, 2)), "equals")
	require.Equal(t, 1, yields(100, up), "it has been healthy since")
}

func TestZonesDecideBetweenEqualPriorities(t *testing.T) {
	next := func(seats []Seat) uint64 {
		for i := range seats {
			seats[i].ZoneRank = len(seats) - 1 - i
		}
		p := preference{yielded: make(map[uint64]yield)}
		return p.next(time.Unix(1000, 0), seats, 1)
	}

	require.EqualValues(t, 3, next(seatsOf("uuu", 0, 0, 0)))
	require.EqualValues(t, 2, next(seatsOf("uud", 0, 0, 0)))
	require.EqualValues(t, 2, next(seatsOf("uuu", 0, 1, 0)))
	require.Zero(t, next(seatsOf("uuu", 1, 0, 0)))
}

func TestAdmission(t *testing.T) {
	member := &Member{config: Config{PeerURLs: "http://m0:2380", Security: new(security.TLS)}, dir: &Dir{format: 1}}
	var members []*membership.Member
	for i := range MaxMembers {
		m := membership.NewMember(fmt.Sprint("m", i), nil, "", nil)
		m.PeerURLs = []string{fmt.Sprintf("http://m%d:2380", i)}
		members = append(members, m)
	}
	for why, req := range map[string][2]string{
		"is the limit": {"new", "http://new:2380"}, "has a member m1": {"m1", "http://new:2380"}, "URL of member m2": {"new", "http://m2:2380/"},
		"name:": {"a=b", "http://new:2380"}, "peer_url:": {"new", "new"},
	} {
		_, err := member.admit(admin.JoinRequest{Name: req[0], PeerURL: req[1], Format: 1}, members)
		require.ErrorContains(t, err, why)
	}
	members[6].IsLearner = true
	earlier, err := member.admit(admin.JoinRequest{Name: "m6", PeerURL: "http://new:2380", Format: 1}, members)
	require.NoError(t, err)
	require.Same(t, members[6], earlier)
}
