package gateway

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

// roundOf returns a round in a cluster with store 5:
//
//	.  all links work
//	L  the store is silent, and the scheduler says that it is up and leads regions
//	F  likewise, but it leads none
//	D  the store is silent, and the scheduler says that it is down
//	S  the scheduler is silent
//	R  likewise, but raw keys are served
//	B  both are silent
func roundOf(letter rune) (r round) {
	store := &admin.Store{Store: admin.StoreMeta{ID: 5}}
	if letter != 'F' {
		store.Status.LeaderCount = 1
	}
	if letter == 'D' {
		store.Silence = new(admin.Silence)
	}

	switch letter {
	case 'L', 'F', 'D':
		r.silent, r.stores = []uint64{5}, &admin.Stores{Stores: []*admin.Store{store}}
	case 'S', 'R':
		r.schedulerErr, r.servesRaw = errors.New("silent"), letter == 'R'
	case 'B':
		r.schedulerErr, r.silent = errors.New("silent"), []uint64{5}
	}
	return r
}

func TestReadinessAfterEachRound(t *testing.T) {
	for _, c := range []struct {
		name          string
		seconds       time.Duration // of each round
		rounds, ready string
	}{
		{"a link breaks and heals", 1, ".LLLLLL.", "+++++--+"},
		{"the store gets and loses leaders", 1, ".FFFFFFLF", "+++++++-+"},
		{"a store dies and restarts", 1, ".LLLLDDDDDLL.", "+++++++++++++"},
		{"the unreachable store dies", 1, ".LLLLLD", "+++++-+"},
		{"a store dies with the scheduler", 1, ".LBBBLLLLD", "++++++++++"},
		{"an election while a link is broken", 1, ".LLLLLBBLS", "+++++----+"},
		{"two elections", 1, ".SSSS.SSSS.", "+++++++++++"},
		{"no scheduler", 1, ".SSSSSS.", "+++++--+"},
		{"raw keys without a scheduler", 1, ".RRRRRRBBBBB", "+++++++++++-"},
		{"the stores find the scheduler first", 1, ".RRRRRRS.", "+++++++++"},
		{"a new gateway with a broken link", 1, "SLL.", "---+"},
		{"a new gateway while a store is down", 1, "D", "+"},
		{"the gateway is paused", 60, ".L.S.", "+++++"},
	} {
		var state reach
		ready, now := "", time.Unix(1, 0)
		for _, letter := range c.rounds {
			r := roundOf(letter)
			r.began, r.ended = now, now.Add(c.seconds*time.Second)
			now = r.ended

			if firstFailure(state.observe(r)) == nil {
				ready += "+"
			} else {
				ready += "-"
			}
		}
		assert.Equal(t, c.ready, ready, c.name)
	}
}

func TestGatewaysOnDifferentMachinesReportDifferentNames(t *testing.T) {
	assert.Equal(t, "10.0.0.2:8379", reportedName("10.0.0.2:8379", "web", "10.0.0.1:2379"))
	assert.Equal(t, "web:8379", reportedName("[::]:8379", "web", "10.0.0.1:2379"))
	assert.Equal(t, "web:8379", reportedName("127.0.0.1:8379", "web", "scheduler:2379"))
	assert.Equal(t, "127.0.0.1:8379", reportedName("127.0.0.1:8379", "web", "127.0.0.1:2379"))
}
