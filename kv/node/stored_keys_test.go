package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/clusterconfig"
)

func TestEveryStoredKeyOverridesTheFile(t *testing.T) {
	s := settings{config: newConfig(t, "127.0.0.1:2379"), stored: clusterconfig.Decode([]byte(`{
		"gc.rows-per-sec": 5, "server.staged": true, "server.slow-request-threshold": "7s",
		"raftstore.consistency-check-cycle": "9s", "raftstore.consistency-check-max-bytes-per-sec": "3MiB"}`))}

	defaults, inForce := clusterconfig.Select(DefaultConfig(), ""), clusterconfig.Select(s.inForce(), "")
	for _, key := range clusterconfig.Keys {
		if key.Role == clusterconfig.Store {
			require.Equal(t, string(defaults[key.Name]), string(key.Default), key.Name)
			require.Equal(t, string(s.stored[key.Name]), string(inForce[key.Name]), key.Name)
		}
	}
	require.ErrorContains(t, s.change(clusterconfig.Values{"gc.rows-per-sec": []byte("6")}), "stored for the whole cluster")
}

func TestComparedKeysExistAndDoNotDependOnTheMachine(t *testing.T) {
	small, large := DefaultConfig(), DefaultConfig()
	small.Storage.MemoryLimit, small.Storage.Engine = 1<<30, Pebble
	large.Storage.MemoryLimit, large.Storage.Engine = 1<<40, Badger

	report := string(small.InForce().report())
	require.Equal(t, report, string(large.InForce().report()))
	for _, prefix := range comparedKeys {
		require.Contains(t, report, `"`+prefix)
	}
}
