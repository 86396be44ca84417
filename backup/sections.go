package backup

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/proto/kind"
)

// section is a set of a backup's keys that move in the same way: one mode of a keyspace, or keys of V1 clients.
type section struct {
	move
	transactional bool
	etcd          bool      // it is an etcd keyspace
	parts         []int     // those that may have its keys
	areas         area.List // that it takes in the cluster
}

// target is the range of a selected part in the cluster. The ranges of a section's parts cover its areas.
type target struct {
	*section
	keyspace.Range
}

// whole reports whether the restore is that of a whole cluster, with its catalog.
func (r *restoration) whole() bool {
	return r.into() == "" && !r.FromOutside && len(r.Prefix)+len(r.ToPrefix)+len(r.backup.Prefix) == 0
}

// into returns the name of the one keyspace that is restored into, if there is one.
func (r *restoration) into() string { return cmp.Or(r.Keyspace, r.FromKeyspace, r.backup.Keyspace) }

// prefixes returns the selected prefix and its replacement, without those of keyspaces.
func (r *restoration) prefixes() move {
	m := move{from: r.backup.Prefix}
	if len(r.Prefix) > 0 {
		m.from = r.Prefix
	}
	if m.to = m.from; r.ToPrefix != nil {
		m.to = r.ToPrefix
	}
	return m
}

// selectKeys sets r.selected, r.sections, r.parts and r.targets. It passes over the keyspaces of a
// whole backup that the cluster does not have yet.
func (r *restoration) selectKeys() error {
	r.sections, r.parts, r.targets = nil, nil, make(map[int]target)
	m := r.prefixes()
	if !bytes.HasPrefix(m.from, r.backup.Prefix) {
		return problem.Invalid("a --prefix that begins with it, or none", "backup %s has only the keys with the prefix %q", r.backup.ID, r.backup.Prefix)
	}
	sources, err := r.sources()
	if err != nil {
		return err
	}
	if name := r.into(); name != "" {
		return r.addInto(name, sources)
	}
	free := area.OfCluster(r.catalog, sources[0].transactional).OfV1()
	if r.FromOutside {
		free = free.Outside()
	}
	free = free.Clip(keyspace.PrefixRange(m.to))
	for _, a := range free {
		if k := r.catalog.Named(a.Keyspace); k != nil && k.DropAt != 0 {
			return requireLasting(k)
		}
	}
	r.add(sources[0], m.to, free)
	if !r.whole() {
		return nil
	}
	r.selected = r.backup.areas
	return r.addKeyspaces()
}

// addKeyspaces adds the V2 keyspaces that both the backup and the cluster have. The keys of prefix
// keyspaces are among those of V1 clients.
func (r *restoration) addKeyspaces() (err error) {
	for _, k := range r.backup.Catalog.Keyspaces {
		switch present := r.catalog.Named(k.Name); {
		case present == nil:
		case !bytes.Equal(present.Prefix, k.Prefix):
			return problem.NotMet("a new cluster, or --keyspace for each keyspace", "the cluster's keyspace %q has another prefix than the backup's", k.Name)
		case k.Kind != "" && present.Kind != k.Kind:
			return problem.Because(ErrWrongKind, "a new cluster, or --keyspace for each keyspace",
				"the backup's keyspace %q has the kind %s, and the cluster's does not", k.Name, k.Kind)
		case present.State == keyspace.Creating:
		case k.V2():
			err = r.addInto(k.Name, r.modesOf(&k))
		default:
			err = requireLasting(present)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// sources returns the sections that the options name, without their places in the cluster. It sets r.selected.
func (r *restoration) sources() ([]section, error) {
	name := cmp.Or(r.FromKeyspace, r.backup.Keyspace)
	// The cluster's own backup from before its first keyspace has the keys of all applications.
	shared := len(r.backup.Keyspaces) > 0 || r.backup.ClusterID == r.cluster.Scheduler.ClusterID() && len(r.prefixes().from) == 0
	if name == "" && !r.FromOutside && shared {
		name = r.Keyspace
	}
	switch k := r.backup.Catalog.Named(name); {
	case name != "" && r.FromOutside:
		return nil, problem.Invalid("a backup of the whole cluster, and no --from-keyspace", "--from-outside selects no keys of keyspace %q", name)
	case name != "" && k == nil:
		const advice = "if it was dropped, --at with a time before the drop, or an earlier --id; " +
			"otherwise --from-keyspace with a name that flotilla backup list -o json shows, or --from-outside"
		return nil, problem.Because(ErrNotFound, advice, "backup %s has no keyspace %q at %s", r.backup.ID, name, showTime(r.at))
	case name != "":
		r.selected = area.OfKeyspace(&r.backup.Catalog, k, r.prefixes().from)
		return r.modesOf(k), nil
	}
	prefix, selected := r.prefixes().from, r.backup.areas.OfV1()
	if r.FromOutside {
		selected = selected.Outside()
	}
	r.selected = selected.Clip(keyspace.PrefixRange(prefix))
	parts := r.backup.partsIn(r.selected...)
	return []section{{move: move{from: prefix}, transactional: r.backup.Kind == kind.Transactional, parts: parts}}, nil
}

// modesOf is like sources for one of the backup's keyspaces.
func (r *restoration) modesOf(k *keyspace.Keyspace) (modes []section) {
	for _, a := range area.OfKeyspace(&r.backup.Catalog, k, r.prefixes().from) {
		modes = append(modes, section{
			move: move{from: a.Start}, transactional: a.Transactional, etcd: k.Etcd(), parts: r.backup.partsIn(a),
		})
	}
	return modes
}

// addInto adds each source with the same mode of one of the cluster's keyspaces.
func (r *restoration) addInto(name string, sources []section) error {
	k := r.catalog.Named(name)
	etcd := slices.ContainsFunc(sources, func(s section) bool { return s.etcd })
	if k == nil || k.State == keyspace.Creating {
		if etcd {
			return r.planEtcd(name)
		}
		return noKeyspace("flotilla keyspace create, or --keyspace with another name", "the cluster", name)
	}
	if err := r.checkEtcd(etcd, k); err != nil {
		return err
	}

	modes := area.OfKeyspace(r.catalog, k, r.prefixes().to)
	for _, s := range sources {
		if i := slices.IndexFunc(modes, func(a area.Area) bool { return a.Transactional == s.transactional }); i >= 0 {
			r.add(s, modes[i].Start, modes[i:i+1])
		} else if len(s.parts) > 0 && k.Kind != "" {
			return problem.Because(ErrWrongKind, "a keyspace that was created with --kind for those keys: raw, transactional or both",
				"keyspace %q takes only %s keys, and the backup has others", name, k.Kind)
		} else if len(s.parts) > 0 {
			return problem.Because(ErrWrongKind, "a keyspace of API V2", "the prefix keyspace %q takes only %s keys, and the backup has others", name, r.catalog.Kind)
		}
	}
	return requireLasting(k)
}

// requireLasting rejects a keyspace whose drop would delete the restored keys.
func requireLasting(k *keyspace.Keyspace) error {
	switch {
	case !area.Exists(k):
		return problem.NotMet("again when flotilla keyspace list no longer shows it", "keyspace %q is being deleted", k.Name)
	case k.DropAt != 0:
		return problem.NotMet("flotilla keyspace enable, which undoes the drop", "keyspace %q is dropped, and would be deleted with the restored keys", k.Name)
	}
	return nil
}

func (r *restoration) add(s section, prefix []byte, into area.List) {
	s.to, s.areas = prefix, into
	r.sections, r.parts = append(r.sections, &s), append(r.parts, s.parts...)
	rest := keyspace.PrefixRange(prefix)
	for n, i := range s.parts {
		t := target{&s, rest}
		if n+1 < len(s.parts) {
			t.End = s.forth(nil, r.backup.Parts[s.parts[n+1]].From)
		}
		r.targets[i], rest.Start = t, t.End
	}
}

// taken returns the areas of all sections, in no order.
func (r *restoration) taken() (all []area.Area) {
	for _, s := range r.sections {
		all = append(all, s.areas...)
	}
	return all
}

// checkKeys rejects keys that would be empty, too long, or outside their section's areas. It reads
// only the files that can have such a key.
func (r *restoration) checkKeys(ctx context.Context) error {
	return r.each(ctx, len(r.parts), func(ctx context.Context, n int) error {
		i, t := r.parts[n], r.targets[r.parts[n]]
		first, found := t.areas.Find(t.Start)
		mayStray := !found || !bytes.Equal(area.MinEnd(first.End, t.End), t.End)
		mayVanish := len(t.Start) == 0 && len(t.from) > 0
		if !mayStray && !mayVanish && r.backup.Parts[i].LongestKey+len(t.to)-len(t.from) <= request.DefaultLimits().KeyBytes {
			return nil
		}
		var key []byte
		for row, err := range r.selectedRows(ctx, i) {
			if err == nil {
				key = t.forth(key[:0], row.Key)
				err = t.checkKey(key)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *section) checkKey(key []byte) error {
	limit := request.DefaultLimits().KeyBytes
	switch a, found := s.areas.Find(key); {
	case len(key) == 0:
		return problem.Invalid("a --to-prefix that is not empty", "one key is the prefix itself, and would become empty")
	case !found:
		return problem.NotMet("--keyspace, or --to-prefix", "a key would lie in a range that the cluster keeps for keyspaces, and nothing was restored")
	case len(key) > limit && a.Keyspace != "":
		return problem.Invalid("a shorter --to-prefix, or no keyspace", "a key would have %d bytes with its keyspace's prefix, and the limit is %d", len(key), limit)
	case len(key) > limit:
		return problem.Invalid("a shorter --to-prefix", "a key would have %d bytes, and the limit is %d", len(key), limit)
	}
	return nil
}
