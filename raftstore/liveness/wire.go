package liveness

import (
	"encoding/binary"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raftstore/peer"
)

// ping is a heartbeat from one store to another.
type ping struct {
	incarnation uint64
	at          time.Duration // by the sender's clock
	disk        int32         // the level of the sender's disk
}

// remarks accompany a ping. Earlier releases reject a longer context, so they travel in two fields
// of the message that those neither set nor read.
type remarks struct {
	condition uint64 // the sender's fitness.Condition
	unheard   bool   // nothing has arrived from the receiver for an election time-out
}

func remarksOf(m *eraftpb.Message) remarks {
	return remarks{condition: m.RejectHint, unheard: m.Reject}
}

func (r remarks) addTo(m *eraftpb.Message) { m.RejectHint, m.Reject = r.condition, r.unheard }

// answer repeats a ping and names the trust under which it was received.
type answer struct {
	ping
	trust peer.Trust
}

const pingBytes, answerBytes = 17, 33

func (p ping) encode() []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, answerBytes), p.incarnation)
	b = binary.BigEndian.AppendUint64(b, uint64(p.at))
	return append(b, byte(p.disk))
}

func (a answer) encode() []byte {
	b := binary.BigEndian.AppendUint64(a.ping.encode(), a.trust.Life)
	return binary.BigEndian.AppendUint64(b, a.trust.Number)
}

func decodePing(b []byte) (p ping, ok bool) {
	if len(b) != pingBytes {
		return p, false
	}
	p = ping{incarnation: binary.BigEndian.Uint64(b), at: time.Duration(binary.BigEndian.Uint64(b[8:])), disk: int32(b[16])}
	return p, p.incarnation != 0 && p.at >= 0
}

func decodeAnswer(b []byte) (a answer, ok bool) {
	if len(b) != answerBytes {
		return a, false
	}
	if a.ping, ok = decodePing(b[:pingBytes]); !ok {
		return a, false
	}
	a.trust = peer.Trust{Life: binary.BigEndian.Uint64(b[pingBytes:]), Number: binary.BigEndian.Uint64(b[pingBytes+8:])}
	return a, a.trust.Life != 0 && a.trust.Number != 0
}
