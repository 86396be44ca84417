package command

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// KindOf asks the scheduler which kind of data the cluster holds, and which feature level is in force.
func KindOf(ctx context.Context, s *scheduler.Client) (is kind.Kind, level uint64, err error) {
	cluster, err := s.GetClusterConfig(ctx)
	if err != nil || cluster == nil {
		return "", 0, err
	}
	return kind.Kind(extpb.Cluster(cluster).Kind()), extpb.Cluster(cluster).LevelInForce(), nil
}

// UsesTransactions reports whether a command without --txn works on transactional keys, given the
// kind of its keyspace or cluster. An undecided cluster becomes transactional with the first write.
// A keyspace with both kinds is undecided too, but there a command works on the raw keys.
func UsesTransactions(k client.Keyspace, is kind.Kind) bool {
	return is == kind.Transactional || is == kind.Undecided && !k.V2
}

// ParseKind reads the flag --kind, which may be empty.
func ParseKind(text string) (kind.Kind, error) {
	switch k := kind.Kind(text); k {
	case "", kind.Raw, kind.Transactional:
		return k, nil
	case "txn":
		return kind.Transactional, nil
	}
	return "", Usage(fmt.Errorf("--kind %q is not raw or transactional", text))
}

// WrongKind reports whether a store rejected a request because the cluster or the keyspace holds
// the other kind of data.
func WrongKind(err error) bool {
	var refused *client.Refused
	return errors.As(err, &refused) && refused.Code() == errcode.WrongDataKind
}

// HoldsRawKeys returns the error of a command that needs transactions in a raw cluster or keyspace.
// The message ends with rest.
func HoldsRawKeys(k client.Keyspace, rest string) error {
	if k.Kind == kind.Raw {
		return errcode.New(errcode.WrongDataKind, "this keyspace holds raw keys"+rest)
	}
	return errcode.New(errcode.WrongDataKind, "this cluster holds raw keys"+rest)
}

// otherKind returns the advice for a command that failed with a WrongKind error.
func otherKind(err error, command string) string {
	switch {
	case command == "flotilla bench raw":
		return "flotilla bench txn"
	case command == "flotilla bench txn":
		return "flotilla bench raw"
	case !strings.HasPrefix(command, "flotilla kv "):
		return "flotilla kv, without --txn"
	case errcode.SaysTransactional(err.Error()):
		return "add --txn"
	case command == "flotilla kv get", command == "flotilla kv scan", command == "flotilla kv count":
		return "drop --txn and --at"
	}
	return "drop --txn"
}

// GaveUp reports whether a client stopped retrying, because its time or its attempts ran out.
func GaveUp(err error) bool {
	return errors.As(err, new(*client.Unavailable)) || errors.As(err, new(*client.Canceled))
}
