package keyspace

import (
	"maps"
	"slices"
)

// Role says whether a cluster serves applications. In every role but Serving, the stores treat all
// keys like those of a disabled keyspace: they reject applications, and let nothing expire.
type Role string

// The roles.
const (
	Serving   Role = ""
	Demoted   Role = "demoted"   // it keeps the keys that it had when it stopped serving
	Following Role = "standby"   // a follower copies the backup of another cluster into it
	Promoting Role = "promoting" // it was a standby, and flotilla standby promote has not finished
)

// Standby is the part of the catalog that lets a cluster follow the backup of another. Neither a
// restore nor a follower copies it. Its times are timestamps of this cluster.
type Standby struct {
	Role  Role   `json:"role,omitempty"`
	Since uint64 `json:"since,omitempty"` // when the role began; 0 if the cluster has always served

	// Final is a time after the last write of a demoted cluster, or 0 until that is known.
	Final uint64 `json:"final,omitempty"`

	// Promoted is the time of the last promotion. The cluster's history before it has torn transactions.
	Promoted uint64 `json:"promoted,omitempty"`

	// Promotion is that by which the cluster serves, or has served last. Its number is 0 if there is none.
	Promotion Promotion `json:"promotion,omitzero"`

	// Rehearsal means that the last promotion was only a test, and that the source has kept serving.
	Rehearsal bool `json:"rehearsal,omitempty"`

	// Successor is the promotion by which another cluster has taken this one's place, if that is known.
	// Yielded means that this cluster was still serving then, and so has demoted itself.
	Successor Promotion `json:"successor,omitzero"`
	Yielded   bool      `json:"yielded,omitempty"`

	// Unchecked means that the cluster has just started again, and may have a successor that it does not
	// know yet. It is set only in the copies that clients receive.
	Unchecked bool `json:"unchecked,omitempty"`

	// Unused means that the cluster is a new site of a pair, which may be about to become the standby. It
	// too is set only in the copies that clients receive.
	Unused bool `json:"unused,omitempty"`

	// Reload permits a follower to replace all keys with those of a backup that ends after ReloadAfter.
	Reload      bool   `json:"reload,omitempty"`
	ReloadAfter uint64 `json:"reload_after,omitempty"`

	// Follower is the random id of the only process that may write, or 0.
	Follower uint64 `json:"follower,omitempty"`
	Location string `json:"location,omitempty"` // the follower's URL, without secrets

	// The cluster has exactly the keys of Reached, unless Next is set. Then each key has the value of
	// either position, or any value if Next is a load.
	Reached Position `json:"reached,omitzero"`
	Next    Position `json:"next,omitzero"`
	Loaded  uint64   `json:"loaded,omitempty"` // when the last load began

	// Sealed is set once a promotion begins to change rows. Only a load can follow then.
	Sealed bool `json:"sealed,omitempty"`

	Source Source `json:"source,omitzero"`
}

// Promotion says that one cluster has taken the place of another. The promotions of a pair of sites have
// rising numbers, so the site with the higher number is the one that should serve.
type Promotion struct {
	Number  uint64 `json:"number"`
	Cluster uint64 `json:"cluster"` // the id of the promoted cluster
	At      uint64 `json:"at"`      // a timestamp of that cluster
	Source  uint64 `json:"source"`  // the id of the other cluster
	Reached uint64 `json:"reached"` // a timestamp of the other cluster, whose later writes are left behind
}

// Position is the end of a layer in a chain of backups. The zero value is no position.
type Position struct {
	Cluster uint64 `json:"cluster"` // the id of the source
	Chain   string `json:"chain"`
	Layer   int    `json:"layer"`
	Hash    string `json:"hash"` // of the layer's manifest
	At      uint64 `json:"at"`   // a timestamp of the source

	// Replay is the first layer that has a change after At. That may be an earlier one than Layer+1.
	Replay int `json:"replay"`

	Load  bool `json:"load,omitempty"`  // the step to this position compares all keys with the backup
	Final bool `json:"final,omitempty"` // the source was demoted then, and its writes had ended
}

// IsSet reports whether p is a position.
func (p Position) IsSet() bool { return p.At != 0 }

// Source is what a standby remembers of the source's catalog.
type Source struct {
	// Keyspaces has the standby's id of each keyspace, by its id at the source.
	Keyspaces map[uint32]uint32 `json:"keyspaces,omitempty"`

	// Number is that of the source's promotion, and Recovered has RecoveredAt of its keyspaces, by the
	// standby's id. Neither needs a feature level: if an earlier release drops them, the next step copies them again.
	Number    uint64            `json:"number,omitempty"`
	Recovered map[uint32]uint64 `json:"recovered,omitempty"`

	Permissions bool     `json:"permissions,omitempty"` // Access.Enabled
	Raw         []string `json:"raw,omitempty"`         // the keyspaces that have raw keys
	Dropping    []string `json:"dropping,omitempty"`    // the keyspaces that wait for their deletion

	// Users has the source's revocations of users that the standby has seen, by name.
	Users map[string]CopiedRevocation `json:"users,omitempty"`

	// Paired is the standby's own Pair.On at its last step. SharesTokens means that the source was paired too.
	Paired       bool `json:"paired,omitempty"`
	SharesTokens bool `json:"shares_tokens,omitempty"`

	// Without a pair, the standby has other certificates and tokens, and cannot enforce these revocations.
	Revoked    []string          `json:"revoked,omitempty"`     // serial numbers of certificates
	Tokens     map[string]string `json:"tokens,omitempty"`      // the user of each token, by serial number
	LostTokens []string          `json:"lost_tokens,omitempty"` // the users of tokens that have ended, sorted
}

// CopiedRevocation says what a standby has done about a RevokedUser of its source.
type CopiedRevocation struct {
	Until   int64 `json:"until"`             // of the source's entry
	Applied int64 `json:"applied,omitempty"` // Until of the standby's own entry, if the source need not repeat that
	Spared  bool  `json:"spared,omitempty"`  // the standby itself needs the user with this name
}

func (s Standby) clone() Standby {
	from := &s.Source
	from.Keyspaces, from.Users, from.Tokens = maps.Clone(from.Keyspaces), maps.Clone(from.Users), maps.Clone(from.Tokens)
	from.Recovered = maps.Clone(from.Recovered)
	from.Raw, from.Dropping = slices.Clone(from.Raw), slices.Clone(from.Dropping)
	from.Revoked, from.LostTokens = slices.Clone(from.Revoked), slices.Clone(from.LostTokens)
	return s
}

// Follows reports whether the cluster's keys and keyspaces are those of another cluster.
func (s *Standby) Follows() bool { return s.Role == Following || s.Role == Promoting }

// CheckServing returns a *Refusal unless the cluster serves applications.
func (c *Catalog) CheckServing() error {
	switch c.Standby.Role {
	case Serving:
		return nil
	case Demoted:
		return NotServing("is demoted, and serves no application: use the cluster that has taken its place")
	}
	return NotServing("is a standby, and serves no application until flotilla standby promote has finished")
}

// CheckSite returns a *Refusal unless probes, and clients that know two sites, should choose this cluster.
func (c *Catalog) CheckSite() error {
	switch s := &c.Standby; {
	case s.Role != Serving:
		return c.CheckServing()
	case s.Rehearsal:
		return NotServing("only rehearses a promotion: use the other site")
	case s.Unused:
		return NotServing("is a new site of a pair, and has no application yet: use the other site")
	case s.Unchecked:
		return NotServing("has just started, and checks whether the other site has taken its place")
	}
	return nil
}
