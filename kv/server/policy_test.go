package server

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/security"
)

func TestWhatClientsCallIsOpenToThem(t *testing.T) {
	table := methods()
	for _, name := range []string{
		"BatchCommands", "KvGet", "RawPut", "GetStoreSafeTS", "SplitRegion", "UnsafeDestroyRange", "MvccGetByKey", "MvccGetByStartTs",
	} {
		require.Equal(t, security.Client, table["/tikvpb.Tikv/"+name], name)
	}
	require.Equal(t, security.Peer, table["/tikvpb.Tikv/BatchRaft"])
	require.Equal(t, security.Admin, table["/tikvpb.Tikv/KvImport"])
}

// A BatchCommands stream is open to clients, and nothing checks the commands in it.
func TestOnlyClientsCommandsAreServed(t *testing.T) {
	for _, c := range commands {
		method, access := c.policy()
		require.True(t, access == security.Client || reflect.ValueOf(c).Elem().FieldByName("serve").IsNil(), method)
	}
}

// ClientMethods returns the full names of the methods that are meant for users' programs.
func ClientMethods() (names []string) {
	for name, access := range methods() {
		if access == security.Client {
			names = append(names, name)
		}
	}
	return names
}
