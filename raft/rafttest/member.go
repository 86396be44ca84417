package rafttest

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raft/confchange"
)

// Member is a node with its pending writes and entries to apply.
type Member struct {
	ID      uint64
	Node    *raft.Node // nil while it is down
	Storage *Storage

	// Slow: what is written becomes durable only by Sync, what is committed is
	// applied only by Apply.
	Slow bool

	// UsedTerm is Config.UsedTerm for the next restart.
	UsedTerm uint64

	config  raft.Config
	writes  []raft.Ready // not durable yet, in order
	apply   []*eraftpb.Entry
	applied uint64 // durably: where the data is after a crash
	confs   []confAt
	copied  *Member // the disk as it was once
}

// confAt is the configuration since an applied index. Like the data it falls back
// in a crash.
type confAt struct {
	index uint64
	conf  eraftpb.ConfState
}

// NewMember starts a node for the first time.
func NewMember(cfg raft.Config, s *Storage) (*Member, error) {
	m := &Member{ID: cfg.ID, Storage: s, config: cfg, applied: s.index, confs: []confAt{{s.index, s.conf}}}
	m.config.Applied = s.index
	return m, m.start()
}

func (m *Member) start() (err error) {
	m.Node, err = raft.New(m.config, m.Storage)
	return err
}

// Ready takes a Ready and begins what it asks for. It returns the messages that
// leave now.
func (m *Member) Ready() (raft.Ready, []*eraftpb.Message) {
	rd := m.Node.Ready()
	if rd.Snapshot != nil {
		m.apply = nil // the snapshot has it all
	}
	m.apply = append(m.apply, rd.Committed...)
	out := rd.Messages
	if rd.MustSync || len(rd.MessagesAfterSync) > 0 {
		m.writes = append(m.writes, rd)
	} else if rd.HardState != nil {
		m.writeLazily(rd)
	}
	return rd, out
}

// writeLazily keeps a commit index for the next write, or takes it now if there
// is none to wait for.
func (m *Member) writeLazily(rd raft.Ready) {
	if len(m.writes) == 0 {
		m.Storage.Write(&rd)
		return
	}
	m.writes = append(m.writes, rd)
}

// Sync makes the oldest n writes durable, all if n is 0. It returns the messages
// that may leave now.
func (m *Member) Sync(n int) (out []*eraftpb.Message) {
	if n == 0 || n > len(m.writes) {
		n = len(m.writes)
	}
	if n == 0 {
		return nil
	}
	installed := false
	for i := range n {
		m.Storage.Write(&m.writes[i])
		out = append(out, m.writes[i].MessagesAfterSync...)
		if s := m.writes[i].Snapshot; s != nil {
			m.applied, installed = s.Metadata.Index, true
			m.confs = []confAt{{m.applied, *s.Metadata.ConfState}}
		}
	}
	number := m.writes[n-1].Number
	m.writes = append(m.writes[:0], m.writes[n:]...)
	m.Node.Persisted(number)
	if installed {
		m.Node.AppliedTo(m.applied)
	}
	return out
}

// Apply applies everything delivered and returns it.
func (m *Member) Apply() ([]*eraftpb.Entry, error) {
	entries := m.apply
	m.apply = nil
	for _, e := range entries {
		m.applied = e.Index
		if e.EntryType == eraftpb.EntryType_EntryNormal {
			continue
		}
		if err := m.switchConf(e); err != nil {
			return entries, err
		}
	}
	if len(entries) > 0 {
		m.Node.AppliedTo(m.applied)
	}
	return entries, nil
}

func (m *Member) switchConf(e *eraftpb.Entry) error {
	cc, err := raft.DecodeConfChange(e)
	if err != nil {
		return err
	}
	if _, err := m.Node.ApplyConfChange(cc); err != nil {
		return err
	}
	conf, err := confchange.After(&m.Storage.conf, cc)
	if err != nil {
		return err
	}
	m.confs = append(m.confs, confAt{e.Index, conf})
	m.Storage.conf = conf
	return nil
}

// confAt returns the configuration as of an applied index.
func (m *Member) confAt(index uint64) eraftpb.ConfState {
	at := len(m.confs) - 1
	for at > 0 && m.confs[at].index > index {
		at--
	}
	return m.confs[at].conf
}

// Conf returns the configuration that belongs to the applied data.
func (m *Member) Conf() eraftpb.ConfState { return m.Storage.conf }

// Crash ends the node; what was not durable is gone, and of the data the last
// unflushed entries.
func (m *Member) Crash(unflushed uint64) {
	m.Node, m.writes, m.apply = nil, nil, nil
	m.applied = max(m.applied-min(unflushed, m.applied), m.Storage.index)
	for len(m.confs) > 1 && m.confs[len(m.confs)-1].index > m.applied {
		m.confs = m.confs[:len(m.confs)-1]
	}
	m.Storage.conf = m.confs[len(m.confs)-1].conf
}

// Copy remembers what the disk holds now.
func (m *Member) Copy() {
	storage := *m.Storage
	storage.entries = slices.Clone(storage.entries)
	m.copied = &Member{Storage: &storage, applied: m.applied, confs: slices.Clone(m.confs)}
}

// Restart starts the node again from its durable state.
func (m *Member) Restart() error {
	if m.Node != nil {
		return errors.Errorf("member %d is running", m.ID)
	}
	m.config.Applied = m.applied
	m.config.Restarted, m.config.UsedTerm = true, m.UsedTerm
	return m.start()
}

// Applied returns how far the data is.
func (m *Member) Applied() uint64 { return m.applied }

// Ahead returns how far the data is ahead of the log on disk.
func (m *Member) Ahead() uint64 { return m.applied - min(m.applied, m.Storage.last()) }
