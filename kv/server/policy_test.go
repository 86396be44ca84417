package server

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/security/guard"
)

func TestWhatClientsCallIsOpenToThem(t *testing.T) {
	table := methods()
	for _, name := range []string{
		"BatchCommands", "KvGet", "RawPut", "GetStoreSafeTS", "SplitRegion", "UnsafeDestroyRange", "MvccGetByKey", "MvccGetByStartTs",
	} {
		require.Equal(t, guard.Client, table["/tikvpb.Tikv/"+name], name)
	}
	require.Equal(t, guard.Peer, table["/tikvpb.Tikv/BatchRaft"])
	require.Equal(t, guard.Admin, table["/tikvpb.Tikv/KvImport"])
}

// A BatchCommands stream is open to clients, and nothing checks the commands in it.
func TestOnlyClientsCommandsAreServed(t *testing.T) {
	for _, c := range commands {
		method, access := c.policy()
		require.True(t, access == guard.Client || reflect.ValueOf(c).Elem().FieldByName("serve").IsNil(), method)
	}
}

// ClientMethods returns the full names of the methods that are meant for users' programs.
func ClientMethods() (names []string) {
	for name, access := range methods() {
		if access == guard.Client {
			names = append(names, name)
		}
	}
	return names
}
