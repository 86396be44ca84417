package lab2

import (
	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/peer"
)

// New creates a node of package raft that shows only the required methods and TransferLeader.
func New(cfg raft.Config, storage raft.Storage) (peer.Raft, error) {
	n, err := raft.New(cfg, storage)
	if err != nil {
		return nil, err
	}
	return struct {
		peer.Raft
		peer.Transferrer
	}{n, n}, nil
}
